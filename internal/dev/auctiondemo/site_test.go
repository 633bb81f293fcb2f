package main

import (
	"net/http"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestSiteHasThePageAndItsSettings(t *testing.T) {
	h := site(fstest.MapFS{"index.html": {Data: []byte("lots")}}, settings{Deployment: "test"}).ServeHTTP

	require.HTTPBodyContains(t, h, http.MethodGet, "/", nil, "lots")
	require.HTTPBodyContains(t, h, http.MethodGet, "/settings.json", nil, `"deployment":"test"`)
}

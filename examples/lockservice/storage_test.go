//go:build unix

package main

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnguardedStorageAcceptsAnyToken(t *testing.T) {
	server := httptest.NewServer(&store{file: filepath.Join(t.TempDir(), "balance")})
	defer server.Close()

	_, err := request(t.Context(), http.MethodPut, server.URL, []byte("forged"), "110")
	require.NoError(t, err)

	balance, err := request(t.Context(), http.MethodGet, server.URL, nil, "")
	require.NoError(t, err)
	require.Equal(t, "110", balance)
}

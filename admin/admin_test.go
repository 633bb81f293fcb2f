package admin_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/pbft"
)

func ask(h http.Handler, method, route string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(method, route, nil))
	return w
}

func TestConventions(t *testing.T) {
	h := admin.New(admin.Config{Ready: []admin.Check{{Name: "db", Run: func(context.Context) error { return errors.New("down\nstack") }}}})
	for _, c := range []struct {
		route string
		code  int
		body  string
	}{
		{"/livez", 200, "ok\n"},
		{"/livez?verbose", 200, "[+]ping ok\nlivez check passed\n"},
		{"/readyz", 503, "[+]ping ok\n[-]db failed: down\nreadyz check failed\n"},
		{"/readyz?exclude=db", 200, "ok\n"},
		{"/readyz?exclude=db&exclude=x&verbose", 200, "[+]ping ok\n[+]db excluded: ok\nwarn: cannot exclude [\"x\"]: no such check\nreadyz check passed\n"},
		{"/readyz/ping", 200, "ok\n"},
		{"/readyz/db", 503, "[-]db failed: down\nreadyz check failed\n"},
		{"/livez/db", 404, "/livez has no check \"db\"; /livez?verbose lists them\n"},
		{"/status", 404, "404 page not found\n"},
		{"/debug/pprof/heap", 404, "404 page not found\n"},
	} {
		w := ask(h, http.MethodGet, c.route)
		assert.Equal(t, c.code, w.Code, c.route)
		assert.Equal(t, c.body, w.Body.String(), c.route)
	}
	require.Equal(t, http.StatusMethodNotAllowed, ask(h, http.MethodPost, "/livez").Code)
	require.Panics(t, func() { admin.New(admin.Config{Ready: []admin.Check{{Name: "ping", Run: context.Cause}}}) })
}

func TestRootLeadsToTheStatus(t *testing.T) {
	h := http.StripPrefix("/admin", admin.New(admin.Config{Replica: func() *pbft.Replica { return nil }}))

	w := ask(h, http.MethodGet, "/admin/")

	require.Equal(t, http.StatusFound, w.Code)
	require.Equal(t, "status", w.Header().Get("Location"))
	require.Equal(t, http.StatusNotFound, ask(h, http.MethodGet, "/admin/other").Code)
}

func TestProfiles(t *testing.T) {
	h := admin.New(admin.Config{Profiling: true})
	require.Contains(t, ask(h, http.MethodGet, "/debug/pprof/goroutine?debug=1").Body.String(), "TestProfiles")
	for route, code := range map[string]int{"": 200, "heap": 200, "other": 404, "profile?seconds=0": 400, "trace?seconds=51": 400, "heap?seconds=1": 400} {
		assert.Equal(t, code, ask(h, http.MethodGet, "/debug/pprof/"+route).Code, route)
	}
	require.Equal(t, http.StatusNotFound, ask(http.DefaultServeMux, http.MethodGet, "/debug/pprof/").Code, "something imports net/http/pprof")
}

// A request for the status waits for a start however long that takes, and the probes answer meanwhile.
func TestStatusWaitsForStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := admin.New(admin.Config{Replica: func() *pbft.Replica { return nil }})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/status", nil))
		require.Error(t, ctx.Err(), "the request did not wait")
		require.Equal(t, http.StatusServiceUnavailable, w.Code)
		require.Equal(t, http.StatusOK, ask(h, http.MethodGet, "/livez").Code)
		require.Equal(t, http.StatusServiceUnavailable, ask(h, http.MethodGet, "/readyz").Code)
	})
}

// A flood of one route is served at a bounded rate, and does not delay the probes.
func TestFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var served, refused atomic.Int64
		h := admin.New(admin.Config{Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served.Add(1) })})
		var wg sync.WaitGroup
		for range 1000 {
			wg.Go(func() {
				if ask(h, http.MethodGet, "/metrics").Code == http.StatusTooManyRequests {
					refused.Add(1)
				}
			})
		}
		time.Sleep(990 * time.Millisecond)
		assert.Equal(t, http.StatusOK, ask(h, http.MethodGet, "/livez").Code)
		assert.EqualValues(t, 50, served.Load())
		wg.Wait()
		require.Greater(t, refused.Load(), int64(700))
	})
}

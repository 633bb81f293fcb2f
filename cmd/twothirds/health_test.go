//go:build unix

package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// awaitRoute waits until a route answers with a status code and a text.
func awaitRoute(t *testing.T, port int, route string, code int, text string) {
	t.Helper()
	require.Eventually(t, func() bool {
		res, err := (&http.Client{Timeout: time.Minute}).Get(fmt.Sprintf("http://127.0.0.1:%d%s", port, route))
		if err != nil {
			return false
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		return res.StatusCode == code && strings.Contains(string(body), text)
	}, time.Minute, 20*time.Millisecond, "%s never answers %d %q", route, code, text)
}

// The kernel keeps the connections of a stopped process open. A replica and a gateway whose peers are stopped are live
// and not ready, and are ready again when the peers continue.
func TestHealthWithStoppedPeers(t *testing.T) {
	if !longtest.Pick(false, true) {
		t.Skip("it waits for several seconds")
	}
	c := start(t, &testCluster{replicas: 4, interval: 16, timeout: 500 * time.Millisecond})
	port, err := freePorts(2)
	require.NoError(t, err)
	dir := filepath.Join(c.conf.out, "probed")
	require.NoError(t, os.Mkdir(dir, 0o700))
	_, errs, code := program(t, "key", "--out", filepath.Join(dir, "key.pem"))
	require.Zero(t, code, errs)
	text := fmt.Sprintf("genesis = '../genesis.toml'\nkey = 'key.pem'\nadmin = '127.0.0.1:%d'\nlisten = ':%d'\n", port, port+1)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "gateway.toml"), []byte(text), 0o600))
	gateway, err := c.spawn("probed", "gateway", "--config", filepath.Join(dir, "gateway.toml"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = gateway.Kill() })
	replica := c.conf.adminPort
	signalPeers := func(s syscall.Signal) {
		for i := 1; i < c.replicas; i++ {
			require.NoError(t, c.procs[i].Signal(s))
		}
	}
	for _, p := range []int{replica, port} {
		awaitRoute(t, p, "/readyz", http.StatusOK, "ok")
		awaitRoute(t, p, "/metrics", http.StatusOK, "twothirds_build_info")
		awaitRoute(t, p, "/debug/pprof/", http.StatusNotFound, "")
	}

	signalPeers(syscall.SIGSTOP)
	defer signalPeers(syscall.SIGCONT)
	awaitRoute(t, port, "/readyz", http.StatusServiceUnavailable, "[-]linearizable_read failed")
	awaitRoute(t, replica, "/readyz", http.StatusServiceUnavailable, "[-]quorum failed: replicas [")
	for _, p := range []int{replica, port} {
		awaitRoute(t, p, "/livez", http.StatusOK, "ok")
	}

	signalPeers(syscall.SIGCONT)
	for _, p := range []int{replica, port} {
		awaitRoute(t, p, "/readyz", http.StatusOK, "ok")
	}
}

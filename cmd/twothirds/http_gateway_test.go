//go:build unix

package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

const testToken = "0123456789abcdef"

func TestHTTPGatewayRefusesBadFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("pages", 0o700))
	for name, text := range map[string]string{"good": testToken, "short": "# a\nabc", "empty": "\n"} {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	require.NoError(t, os.WriteFile("shared", []byte(testToken), 0o600))
	require.NoError(t, os.Chmod("shared", 0o644))
	for flags, want := range map[string]string{
		"--tokens shared":                          "chmod 600",
		"--tls-cert good --tls-key shared":         "chmod 600",
		"--allow-host a.example:443":               "without a scheme, a port",
		"--listen 0.0.0.0:1 --tokens good":         "not a loopback address",
		"--listen [::]:1 --tls-cert a --tls-key b": "not a loopback address",
		"--listen 7380":                            "HOST:PORT",
		"--tls-cert good --tls-key good":           "PEM format",
		"--tokens short":                           "short, line 2",
		"--tokens empty":                           "has no token",
		"--static .":                               "would publish key.pem",
		"--static pages --dir pages/keys":          "would publish pages/keys",
		"--token-share 50":                         "needs --tokens",
		"--token-share 0 --tokens good":            "from 1 to 100",
		"--allow-origin null":                      "--allow-origin: ",
		"--home 0":                                 "--home",
		"--static missing":                         "--static",
		"--idempotency-ttl 0":                      "must be positive",
	} {
		root := rootCommand()
		root.SetArgs(strings.Fields("http-gateway --genesis missing.toml --key key.pem --dir keys " + flags))
		require.ErrorContains(t, root.Execute(), want, flags)
	}
}

func TestHTTPGatewayBundlesOnlyOnRequest(t *testing.T) {
	home, err := readHome("")
	require.NoError(t, err)
	for flags, unbundled := range map[string]bool{"": true, "--bundle": false} {
		var f httpGatewayFlags
		require.NoError(t, f.command().ParseFlags(strings.Fields(flags)))

		cfg := f.clientConfig(nil, home, nil)
		require.Equal(t, unbundled, cfg.Unbundled, flags)
	}
}

func TestHTTPGatewayTokens(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens")
	require.NoError(t, os.WriteFile(file, []byte("#retired-"+testToken+"\r\n\r\n"+testToken+"\r\n"), 0o600))
	authorize, err := readTokens(file)
	require.NoError(t, err)
	r := &http.Request{Header: make(http.Header)}
	require.False(t, authorize(r))
	for _, token := range []string{testToken, "", testToken[1:], "#retired-" + testToken} {
		r.Header.Set("Authorization", "Bearer "+token)
		require.Equal(t, token == testToken, authorize(r), token)
		r.SetBasicAuth("anyone", token)
		require.Equal(t, token == testToken, authorize(r), token)
	}
}

func TestHTTPGatewayCommand(t *testing.T) {
	longtest.Slow(t)
	c := start(t, &testCluster{replicas: 4, interval: 16, timeout: gatewayTimeout})
	port, err := freePorts(1)
	require.NoError(t, err)
	dir, pages := filepath.Join(c.conf.out, "http"), t.TempDir()
	key, tokens := filepath.Join(dir, "key.pem"), filepath.Join(dir, "tokens")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.WriteFile(tokens, []byte(testToken), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(pages, "index.html"), nil, 0o600))
	public, errs, code := program(t, "key", "--out", key)
	require.Zero(t, code, errs)
	gateway, err := c.spawn("http", "http-gateway", "--genesis", filepath.Join(c.conf.out, "genesis.toml"), "--key", key,
		"--dir", dir, "--listen", fmt.Sprint(":", port), "--tokens", tokens, "--static", pages, "--home", strings.TrimSpace(public))
	require.NoError(t, err)
	t.Cleanup(func() { _ = gateway.Kill() })

	awaitRoute(t, port, "/readyz", http.StatusOK, "ok")
	awaitRoute(t, port, "/", http.StatusUnauthorized, "/problems/unauthorized")
	res, err := http.Get(fmt.Sprintf("http://user:%s@127.0.0.1:%d/", testToken, port))
	require.NoError(t, err)
	defer res.Body.Close()
	require.Equal(t, http.StatusOK, res.StatusCode)
	log, err := os.ReadFile(filepath.Join(dir, "output.log"))
	require.NoError(t, err)
	require.Contains(t, string(log), "the home replica is not a voter", "--home has reached the client")
}

package heavytests

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/httpgateway"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/dev/npmtest"
)

// A router is a listener whose connections fall silent when it forgets them. New connections work.
type router struct {
	net.Listener
	url                 string
	accepted, forgotten atomic.Int64 // numbers of connections
}

func (r *router) Accept() (net.Conn, error) {
	c, err := r.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &routedConn{c, r, r.accepted.Add(1)}, nil
}

type routedConn struct {
	net.Conn
	router *router
	number int64
}

func (c *routedConn) lost() bool { return c.number <= c.router.forgotten.Load() }

func (c *routedConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.lost() {
			return n, err
		}
	}
}

func (c *routedConn) Write(b []byte) (int, error) {
	if c.lost() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// routeHTTP2 serves a handler with TLS and HTTP/2 behind a router. The server sends no pings, as a proxy may not.
func routeHTTP2(t *testing.T, h http.Handler) *router {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, 2, r.ProtoMajor)
		h.ServeHTTP(w, r)
	}))
	r := &router{Listener: server.Listener}
	server.Listener = r
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

// The clients' timeout outlasts the test, so a call ends only if the browser is made to check its connection.
const lossPage = `<!doctype html>
<link rel="icon" href="data:,">
<script type="module">
import { browserSigner, Client } from "./twothirds-verifier.js";

window.results = {};
window.prepare = async (genesis, healthy, ...lossy) => {
	const signer = await browserSigner("user");
	const connect = (url, proveReads) => new Client({ gateways: [url], deployment: "test", signer, genesis, proveReads, timeout: 3_600_000 });
	const [writer, reader, proved, unproved] = lossy.map((url, i) => connect(url, i < 3));
	const streams = { proved: proved.events(), unproved: unproved.events(), healthy: connect(healthy).events() };
	await writer.submit("before");
	await Promise.all([writer.query("latest"), reader.query("latest"), ...Object.values(streams).map((s) => s.next())]);

	window.proceed = () => {
		reader.query("first").then((effect) => (results.query = effect.payload));
		writer.submit("after").then((outcome) => (results.operation = outcome.value));
		for (const [name, stream] of Object.entries(streams)) stream.next().then(({ value }) => (results[name] = value.text));
	};
};
</script>`

// A query, an operation and both kinds of stream each lose their own HTTP/2 connection, and continue on a new one.
func TestTypeScriptClientInABrowserLosesConnections(t *testing.T) {
	longtest.Only(t)
	source := npmtest.Install(t, "../../../verifier")
	npmtest.Run(t, source, "run", "bundle")
	site := filepath.Join(source, "dist")
	require.NoError(t, os.WriteFile(filepath.Join(site, "index.html"), []byte(lossPage), 0o600))
	page := httptest.NewServer(http.FileServer(http.Dir(site)))
	t.Cleanup(page.Close)
	dir := filepath.Join(t.TempDir(), "net")
	startEffects(t, dir)
	g, err := httpgateway.New(httpgateway.Config{Client: dialEffects(t, dir, nil), AllowedOrigins: []string{page.URL}})
	require.NoError(t, err)
	t.Cleanup(func() { g.Close() })

	healthy := routeHTTP2(t, g)
	lossy := []*router{routeHTTP2(t, g), routeHTTP2(t, g), routeHTTP2(t, g), routeHTTP2(t, g)}
	args := fmt.Sprintf("%q, %q", readText(t, filepath.Join(dir, "genesis.toml")), healthy.url)
	for _, r := range lossy {
		args += fmt.Sprintf(", %q", r.url)
	}
	b := chromium(t, chromedp.IgnoreCertErrors)
	await := func(condition string) {
		t.Helper()
		require.Eventually(t, func() bool { return ask[bool](t, b, condition) }, 2*time.Minute, 100*time.Millisecond, condition)
	}
	b.run(t, chromedp.Navigate(page.URL), chromedp.Evaluate[chromedp.Void]("void prepare("+args+")"))
	await(`"proceed" in window`)

	for _, r := range lossy {
		r.forgotten.Store(r.accepted.Load())
	}
	b.run(t, chromedp.Evaluate[chromedp.Void]("proceed()"))
	await("Object.keys(results).length === 5")

	want := map[string]string{"query": "before", "operation": "id 2", "proved": "after", "unproved": "after", "healthy": "after"}
	require.Equal(t, want, ask[map[string]string](t, b, "results"))
	for i, r := range lossy {
		require.Greater(t, r.accepted.Load(), r.forgotten.Load(), "connections of client %d", i)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	attempts := map[string]int{}
	for _, url := range b.loads {
		route, _, _ := strings.Cut(url, "?")
		attempts[route]++
	}
	require.Equal(t, 2, attempts[lossy[0].url+"/v1/operations"], "the browser itself repeats a lost request")
	require.Equal(t, 2, attempts[lossy[1].url+"/v1/queries"])
	require.Equal(t, 2, attempts[lossy[2].url+"/v1/events"])
	require.Equal(t, 2, attempts[lossy[3].url+"/v1/events"])
	require.Equal(t, 1, attempts[healthy.url+"/v1/events"])
	require.Positive(t, attempts[healthy.url+"/v1/openapi.json"])
	for _, complaint := range b.complaints {
		require.Contains(t, complaint, "ERR_HTTP2_PING_FAILED")
	}
}

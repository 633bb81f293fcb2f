package httpgateway

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// echo returns and emits each operation.
type echo struct{ events []message.Event }

func (a *echo) Execute(b *pbft.Block) (results [][]byte) {
	for _, op := range b.Ops {
		a.events = append(a.events, message.Event{Block: b.Seq, Data: slices.Clone(op.Data)})
		results = append(results, slices.Clone(op.Data))
	}
	return results
}

func (*echo) Digest() pbft.Digest                     { return pbft.Digest{1} }
func (*echo) Snapshot(io.Writer) error                { return nil }
func (*echo) Restore(io.Reader) error                 { return nil }
func (*echo) Query(q pbft.Query) ([]byte, error)      { return slices.Clone(q.Data), nil }
func (*echo) AdmitWatcher(message.PublicKey) error    { return nil }
func (a *echo) EventRange() (uint64, uint64, error)   { return 0, uint64(len(a.events)), nil }
func (a *echo) Event(n uint64) (message.Event, error) { return a.events[n-1], nil }

// The handler serves a real cluster from another server, over HTTP/2.
func TestRealCluster(t *testing.T) {
	ports, err := loopback.Listen(4)
	require.NoError(t, err)
	ports.Close()
	dir, quiet := filepath.Join(t.TempDir(), "net"), slog.New(slog.DiscardHandler)
	net := setup.Testnet{Dir: dir, Interval: 128, Level: message.NewestLevel()}
	for _, l := range ports {
		net.Listen = append(net.Listen, configfile.Address(l.Addr().String()))
	}
	require.NoError(t, net.Write())
	var replicas [4]*pbft.Replica
	for i := range replicas {
		replicas[i], err = twothirds.Start(filepath.Join(dir, fmt.Sprint("replica", i), "node.toml"), pbft.Config{Application: new(echo), Logger: quiet})
		require.NoError(t, err)
		t.Cleanup(func() { _ = replicas[i].Close() })
	}
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{Logger: quiet})
	require.NoError(t, err)
	defer c.Close()
	g, err := New(Config{Client: c, Dir: filepath.Join(dir, "http"), Timeout: time.Minute})
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(g)
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	defer g.Close()
	send := func(route, body string) *http.Response {
		method, path, _ := strings.Cut(route, " ")
		req, err := http.NewRequestWithContext(t.Context(), method, server.URL+path, strings.NewReader(body))
		require.NoError(t, err)
		req.Header.Set("Idempotency-Key", "key-"+body)
		res, err := server.Client().Do(req)
		require.NoError(t, err)
		return res
	}
	call := func(route, body string) reply { return conforming(t, route, send(route, body)) }

	first := call(operations+"?proof=true", "<a>")
	members, err := cert.ReadMembers(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)
	proof, err := cert.Verify(members, first.Proof)
	require.NoError(t, err)
	require.Equal(t, "<a>", string(proof.Result()))
	require.Equal(t, first.body, call(operations+"?proof=true", "<a>").body)
	require.Equal(t, "q", call(queries, "q").Text)

	stream := follow(t, send(events, "")).begins(client.Cursor{Cluster: c.Cluster()})
	var at client.Cursor
	require.NoError(t, at.UnmarshalText([]byte(stream.event("<a>"))))
	require.Equal(t, "b", call(operations, "b").Text)
	stream.event("b")
	follow(t, send(events+"?after="+at.String(), "")).begins(at).event("b")
	require.Equal(t, cursorForeign.Type, call(events+"?after="+cursor(1).String(), "").Type)

	require.Equal(t, string(description), call("GET /v1/openapi.json", "").body)
	require.Subset(t, strings.Split(call("GET /metrics", "").body, "\n"), []string{
		`twothirds_http_requests_total{route="operations"} 3`, `twothirds_http_problems_total{type="other-cluster"} 1`,
		"twothirds_http_streams 2",
	})
	ready := func() bool { return call("GET /readyz", "").res.StatusCode == http.StatusOK }
	require.Eventually(t, ready, time.Minute, 10*time.Millisecond)
	require.NoError(t, replicas[0].Close())
	require.NoError(t, replicas[1].Close())
	require.Eventually(t, func() bool { return !ready() }, time.Minute, 10*time.Millisecond)
	require.Equal(t, http.StatusOK, call("GET /livez", "").res.StatusCode)
}

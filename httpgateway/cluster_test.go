package httpgateway

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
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

var quiet = slog.New(slog.DiscardHandler)

// startCluster runs four replicas. edit changes the text of their genesis.
func startCluster(t *testing.T, edit func(string) string) (dir string, replicas [4]*pbft.Replica) {
	return startClusterOf(t, func() pbft.Application { return new(echo) }, edit)
}

// startClusterOf is like startCluster for another application than echo.
func startClusterOf(t *testing.T, newApp func() pbft.Application, edit func(string) string) (dir string, replicas [4]*pbft.Replica) {
	ports, err := loopback.Listen(4)
	require.NoError(t, err)
	ports.Close()
	dir = filepath.Join(t.TempDir(), "net")
	net := setup.Testnet{Dir: dir, Interval: 128, Level: message.NewestLevel()}
	for _, l := range ports {
		net.Listen = append(net.Listen, configfile.Address(l.Addr().String()))
	}
	require.NoError(t, net.Write())
	genesis, err := os.ReadFile(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "genesis.toml"), []byte(edit(string(genesis))), 0o600))
	for i := range replicas {
		cfg := pbft.Config{Application: newApp(), Logger: quiet, Bootstrap: true}
		replicas[i], err = twothirds.Start(filepath.Join(dir, fmt.Sprint("replica", i), "node.toml"), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { _ = replicas[i].Close() })
	}
	return dir, replicas
}

func dialCluster(t *testing.T, dir string) *client.Client {
	c, err := twothirds.Dial(filepath.Join(dir, "genesis.toml"), client.Config{Logger: quiet})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Only an operation makes the client try again, and a load balancer sends none to a gateway that is not ready.
func TestReadyWhileSessionsAreFull(t *testing.T) {
	dir, _ := startCluster(t, func(genesis string) string {
		return regexp.MustCompile(`(?m)^sessions = \d+`).ReplaceAllString(genesis, "sessions = 1")
	})
	_, err := dialCluster(t, dir).Do(t.Context(), []byte("takes the only session"))
	require.NoError(t, err)
	c := dialCluster(t, dir)
	g, err := New(Config{Client: c, Dir: filepath.Join(dir, "http"), Logger: quiet})
	require.NoError(t, err)
	defer g.Close()
	_, err = c.Do(t.Context(), []byte("finds none"))
	require.ErrorIs(t, err, client.ErrSessionsFull)

	response := httptest.NewRecorder()
	g.adminRoutes().ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz?exclude=quorum", nil))

	require.Equal(t, http.StatusOK, response.Code, response.Body.String())
}

// After a restore, the same keys answer at the same addresses for another cluster.
func TestNotReadyForAnotherCluster(t *testing.T) {
	dir, _ := startCluster(t, strings.Clone)
	file := filepath.Join(dir, "genesis.toml")
	genesis, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(genesis), `name = "`, `name = "old `, 1)), 0o600))
	c := dialCluster(t, dir)

	require.Eventually(t, func() bool {
		return strings.Contains(fmt.Sprint(checkQuorum(t.Context(), c)), "another genesis")
	}, time.Minute, 10*time.Millisecond)
}

// The handler serves a real cluster from another server, over HTTP/2.
func TestRealCluster(t *testing.T) {
	dir, replicas := startCluster(t, strings.Clone)
	c := dialCluster(t, dir)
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
		"twothirds_http_held_calls_total 0",
	})
	ready := func() bool { return call("GET /readyz", "").res.StatusCode == http.StatusOK }
	require.Eventually(t, ready, time.Minute, 10*time.Millisecond)
	require.NoError(t, replicas[0].Close())
	require.NoError(t, replicas[1].Close())
	require.Eventually(t, func() bool { return !ready() }, time.Minute, 10*time.Millisecond)
	require.Equal(t, http.StatusOK, call("GET /livez", "").res.StatusCode)
}

package setup_test

import (
	"bufio"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A replica can be restarted immediately after Close, as it is after a state transfer, because both of its addresses
// are free.
func TestStartAgainAtOnce(t *testing.T) {
	longtest.Slow(t)
	n := nodeWithPage(t)
	for range 30 {
		r, err := n.Start(pbft.Config{Application: says(""), Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
		require.NoError(t, err)
		require.NoError(t, r.Close())
	}
}

// nodeWithPage returns a member of a new cluster that has a status page.
func nodeWithPage(t *testing.T) *setup.Node {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	n, err := setup.ReadNode(filepath.Join(dir, "replica1", "node.toml"))
	require.NoError(t, err)
	ports, err := loopback.Listen(1)
	require.NoError(t, err)
	n.Settings.Admin = configfile.Address(ports[0].Addr().String())
	ports.Close()
	return n
}

// Connections that monitors leave open are closed to make room for new ones, at whatever point they have stalled. A
// monitor that keeps using its connection keeps it.
func TestAbandonedPageConnections(t *testing.T) {
	longtest.Slow(t)
	const request = "GET /status HTTP/1.1\r\nHost: localhost\r\n\r\n"
	n := nodeWithPage(t)
	r, err := n.Start(pbft.Config{Application: says(""), Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	dial := func() net.Conn {
		c, err := new(net.Dialer).DialContext(t.Context(), "tcp", string(n.Settings.Admin))
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		require.NoError(t, c.SetDeadline(time.Now().Add(time.Minute)))
		return c
	}
	ask := func(c net.Conn) {
		_, err := io.WriteString(c, request)
		require.NoError(t, err)
		response, err := http.ReadResponse(bufio.NewReader(c), nil)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusOK, response.StatusCode)
	}
	steady := dial()
	var abandoned []net.Conn
	for range 100 {
		idle, silent, partial := dial(), dial(), dial()
		ask(idle)
		_, err := io.WriteString(partial, request[:10])
		require.NoError(t, err)
		abandoned = append(abandoned, idle, silent, partial)
		ask(steady)
	}
	for i, c := range abandoned[:200] {
		_, err := io.ReadAll(c)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "connection %d is still open", i)
	}
}

// slowDigest is an application whose Digest returns once ready is closed. It is durable, so its start needs no digest.
type slowDigest struct {
	says
	ready chan struct{}
}

func (slowDigest) Applied() (message.Seq, error)    { return 0, nil }
func (slowDigest) Meta(message.Seq) ([]byte, error) { return nil, nil }
func (slowDigest) Forget(message.Seq) error         { return nil }

func (s slowDigest) Digest() pbft.Digest {
	<-s.ready
	return pbft.Digest{1}
}

// Before the first block, the page shows no state until the application has computed its digest.
func TestPageShowsNoUnknownState(t *testing.T) {
	n, app := nodeWithPage(t), slowDigest{ready: make(chan struct{})}
	r, err := n.Start(pbft.Config{Application: app, Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	state := func() string {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+string(n.Settings.Admin)+"/status", nil)
		require.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		defer response.Body.Close()
		var report setup.Report
		require.NoError(t, json.NewDecoder(response.Body).Decode(&report))
		return report.State
	}
	early := state()
	close(app.ready)
	require.Empty(t, early)
	_, _, err = r.State(t.Context())
	require.NoError(t, err)
	require.Regexp(t, "^010+$", state())
}

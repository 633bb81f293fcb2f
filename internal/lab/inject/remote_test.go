package inject

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
)

type stateless struct{}

func (stateless) Execute(b *pbft.Block) [][]byte { return make([][]byte, len(b.Ops)) }
func (stateless) Digest() pbft.Digest            { return pbft.Digest{1} }

// hooked applies Hook to a node.
func hooked(t *testing.T, n *setup.Node, secret string, args ...string) *setup.Node {
	t.Setenv(secretVariable, secret)
	cmd := new(cobra.Command)
	attach := Hook(cmd)
	require.NoError(t, cmd.ParseFlags(args))
	require.NoError(t, attach(n))
	return n
}

func post(n *setup.Node, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	n.Instruments.Route(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest(http.MethodPost, route, strings.NewReader(body)))
	return w
}

func TestOnlyTheSecretOpensTheChannel(t *testing.T) {
	require.Nil(t, hooked(t, new(setup.Node), "").Instruments)
	require.Equal(t, http.StatusNotFound, post(hooked(t, new(setup.Node), "", "--liar=equivocate"), `{"secret": ""}`).Code)
	n := new(setup.Node)
	Attach(n)
	require.Nil(t, n.Instruments)
	t.Setenv(secretVariable, "right")
	Attach(n)
	for _, body := range []string{"", "{}", "null", `{"secret": "wrong"}`, `{"secret": "right", "heal": 1}`, strings.Repeat(" ", commandMax) + `{"secret": "right"}`} {
		require.Equal(t, http.StatusForbidden, post(n, body).Code, body)
	}
	require.Equal(t, http.StatusOK, post(n, `{"secret": "right"}`).Code)
}

// Faults take effect in a replica that was started from files, and its counters continue after a restart.
func TestRemote(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	dir, remote := filepath.Join(t.TempDir(), "net"), NewRemote()
	require.NoError(t, setuptest.Write(dir, 4))
	var nodes [4]*setup.Node
	var replicas [4]*pbft.Replica
	start := func(id int) {
		r, err := nodes[id].Start(pbft.Config{Application: stateless{}, Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
		require.NoError(t, err)
		replicas[id] = r
		t.Cleanup(func() { require.NoError(t, errors.Join(remote.Heal(ctx, id), r.Close())) })
	}
	remote.Admin = func(_ context.Context, id int, _, _ string, body []byte) ([]byte, error) {
		return post(nodes[id], string(body)).Body.Bytes(), nil
	}
	for id := range nodes {
		n, err := setup.ReadNode(filepath.Join(dir, fmt.Sprint("replica", id), "node.toml"))
		require.NoError(t, err)
		nodes[id] = hooked(t, n, remote.secret)
		start(id)
	}
	submit := func(id int) {
		_, err := replicas[id].Submit(ctx, []byte("op"))
		require.NoError(t, err)
	}
	submit(3)
	before, err := remote.Counters(ctx, 3)
	require.NoError(t, err)
	require.NotContains(t, []uint64{before.WireBytes, before.Signed, before.Verified, before.Syncs, before.LogBytes, before.Blocks, before.Mallocs}, uint64(0))

	require.NoError(t, replicas[3].Close())
	start(3)
	after, err := remote.Counters(ctx, 3)
	require.NoError(t, err)
	require.GreaterOrEqual(t, after.WireBytes, before.WireBytes)
	require.GreaterOrEqual(t, after.Verified, before.Verified)
	require.Positive(t, after.Executed)

	require.ErrorIs(t, remote.Fail(ctx, 3, "rust"), errors.ErrUnsupported)
	require.ErrorIs(t, remote.Probe(ctx, 3, "rust"), errors.ErrUnsupported)
	require.NoError(t, remote.Probe(ctx, 3, benchmarks.StalledDisk))
	require.Error(t, remote.Fail(ctx, 3, Behaviour("rust")))
	for _, how := range []benchmarks.Failure{Behaviour("silent"), benchmarks.StalledDisk, benchmarks.Regions, benchmarks.FetchFlood, benchmarks.Muteness, benchmarks.MemberFlood} {
		require.NoError(t, remote.Fail(ctx, 3, how))
		for effects := uint64(0); effects == 0; {
			submit(0)
			effects, err = remote.Effects(ctx, 3)
			require.NoError(t, err, how)
		}
		require.NoError(t, remote.Heal(ctx, 3))
	}
	submit(3)
}

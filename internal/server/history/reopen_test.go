package history_test

import (
	"flag"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// reopening closes and reopens its store before each block.
type reopening struct {
	*state.Store

	dir string
}

func openReopening(dir string) (pbft.Config, error) {
	store, err := right.Open(dir)
	return pbft.Config{Application: &reopening{store, dir}}, err
}

func (a *reopening) Execute(b *pbft.Block) [][]byte {
	if err := a.Close(); err != nil {
		b.Abort(err)
	}
	store, err := right.Open(a.dir)
	if err != nil {
		b.Abort(err)
	}
	a.Store = store
	return store.Execute(b)
}

func TestHistoryFollowsAReopenedStore(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	require.NoError(t, setuptest.Write("net", 1))
	serve(t, 1, func(do func(user, payload string) *cert.Proof) { do("alice", "x") })
	save(t, "whole.backup", true)

	for _, mode := range []string{"--json", "--entries"} {
		args := []string{"state", "history", "--genesis", "net/genesis.toml", "whole.backup", mode}
		want, _ := runState(t, right, 0, args[1:]...)
		var out, report strings.Builder
		root := (&cli.Program{Open: openReopening}).Command("app", new(flag.FlagSet))
		root.SetOut(&out)
		root.SetErr(&report)

		status := cli.Run(t.Context(), root, args)

		require.Zero(t, status, report.String())
		require.Equal(t, want, out.String(), mode)
	}
}

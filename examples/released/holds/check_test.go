package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// The flag --check runs the first migration on the initial data, and creates no file.
func TestCheckTriesTheInitialData(t *testing.T) {
	for _, c := range []struct {
		data, says string
		oldest     uint32
		status     int
	}{
		{data: crypto.FormatPublic(admin.Public()), says: "64 bytes\n"},
		{data: "alice", says: "must be the administrator's public key", status: cli.ExitUsage},
		{data: "", says: "block 1 would stop every replica", status: cli.ExitUsage},
		{data: "alice", oldest: 1, says: "is valid"},
	} {
		t.Chdir(t.TempDir())
		require.NoError(t, setuptest.Write("net", 4))
		genesis, err := os.ReadFile("net/genesis.toml")
		require.NoError(t, err)
		require.NoError(t, os.WriteFile("net/genesis.toml", fmt.Appendf(nil, "initial_data = %q\n%s", c.data, genesis), 0o600))
		release := rules
		release.OldestVersion = c.oldest
		before := files(t)

		var out strings.Builder
		root := (&cli.Program{Open: state.Opener(release)}).Command("holds", new(flag.FlagSet))
		root.SetOut(&out)
		root.SetErr(&out)
		status := cli.Run(t.Context(), root, []string{"--check"})

		require.Equal(t, c.status, status, out.String())
		require.Contains(t, out.String(), c.says)
		require.Equal(t, before, files(t))
	}
}

// The flag --dev founds no cluster that its first block would stop.
func TestDevelopmentClusterNeedsItsInitialData(t *testing.T) {
	t.Chdir(t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	program := cli.Program{Open: state.Opener(rules)}
	program.Started = append(program.Started, func(*pbft.Replica, pbft.Application) { cancel() })
	var out strings.Builder
	root := program.Command("holds", new(flag.FlagSet))
	root.SetErr(&out)

	status := cli.Run(ctx, root, []string{"--dev"})

	require.Equal(t, cli.ExitUsage, status)
	require.Contains(t, out.String(), "--initial-data")
	require.Equal(t, []string{"."}, files(t))
}

// files lists everything below the working directory.
func files(t *testing.T) (names []string) {
	require.NoError(t, filepath.WalkDir(".", func(name string, _ os.DirEntry, err error) error {
		names = append(names, name)
		return err
	}))
	return names
}

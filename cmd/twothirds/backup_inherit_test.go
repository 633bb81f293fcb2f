package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

const restoreInto = "backup restore net.backup --genesis net/genesis.toml --config "

// prepareRestore writes a backup of a cluster at level 4 with unusual limits, and the cluster "next", whose genesis has
// the given keys in place of a level and limits.
func prepareRestore(t *testing.T, keys string) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	says(t, 0, "testnet --out net")
	edit(t, "net/genesis.toml", "sessions = 16384", "sessions = 99\nop_bytes = 200000\nblock_bytes = 300000\nsession_window = 128\nreply_bytes = 9000000")
	writeEmptyBackup(t)
	says(t, 0, "testnet --out next --level 0")
	edit(t, "next/genesis.toml", "level = 0", "")
	edit(t, "next/genesis.toml", "sessions = 16384", keys)
}

func TestRestoreInheritsOmittedKeys(t *testing.T) {
	prepareRestore(t, "")

	says(t, 0, restoreInto+"next/replica0/node.toml")

	got, _, err := setup.ReadGenesis("next/genesis.toml")
	require.NoError(t, err)
	want, _, err := setup.ReadGenesis("net/genesis.toml")
	require.NoError(t, err)
	want.Name, want.Members, want.Origin = got.Name, got.Members, got.Origin
	require.Equal(t, want, got)
	says(t, 0, restoreInto+"next/replica1/node.toml --join", clusterOf(t, "next").Hex())
}

func TestRestoreKeepsExplicitKeys(t *testing.T) {
	prepareRestore(t, "op_bytes = 1000\nlevel = 0")

	says(t, 0, restoreInto+"next/replica0/node.toml")

	got, _, err := setup.ReadGenesis("next/genesis.toml")
	require.NoError(t, err)
	require.Zero(t, got.Level)
	require.Equal(t, 1000, got.OpBytes)
}

// Release 0.6 founded clusters whose genesis omits keys of the old one. Their ids must not change.
func TestRestoreInheritsNothingWhenJoining(t *testing.T) {
	prepareRestore(t, "")
	says(t, 0, restoreInto+"next/replica0/node.toml")
	edit(t, "next/genesis.toml", "sessions = 99", "")
	edit(t, "next/genesis.toml", "level = 4", "")
	founded := clusterOf(t, "next")

	says(t, 0, restoreInto+"next/replica1/node.toml --join", founded.Hex())
}

// Release 0.6 accepts such a genesis.
func TestRestoreInheritsNoLimitsThatDoNotFit(t *testing.T) {
	prepareRestore(t, "block_bytes = 100000")

	says(t, 0, restoreInto+"next/replica0/node.toml")

	got, _, err := setup.ReadGenesis("next/genesis.toml")
	require.NoError(t, err)
	require.Less(t, got.OpBytes, got.BlockBytes)
}

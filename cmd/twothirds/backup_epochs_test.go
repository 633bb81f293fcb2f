package main

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
)

// The known epoch comes from epochs.toml or a flag, and a backup that rests on an earlier one needs consent (spec
// K10).
func TestBackupOfAPastEpoch(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	says(t, 0, reservedTestnet(t, 4))
	cluster, err := setup.ReadCluster("net/genesis.toml")
	require.NoError(t, err)
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, &cluster.Genesis)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	require.NoError(t, os.WriteFile("b", file.Bytes(), 0o600))
	const verify, restore = "backup verify b --genesis net/genesis.toml", "backup restore b --genesis net/genesis.toml --out next"
	says(t, 0, verify, "there is no net/epochs.toml")
	says(t, 2, verify+" --require-known-epoch", "needs net/epochs.toml or --epochs")
	says(t, 2, verify+" --epochs absent.toml", "absent.toml")

	path := saveChange(t, cluster, cluster.Genesis.Members)

	const outdated = "rests on the keys of epoch 0, although epoch 1 has begun"
	says(t, 1, verify, outdated, "--trust-retired-keys")
	says(t, 1, "backup refound b --config net/replica0/node.toml", outdated)
	says(t, 0, verify+" --trust-retired-keys", "warning: the backup "+outdated, "is intact")
	require.NoError(t, os.Rename(path, "known.toml"))
	says(t, 1, verify+" --epochs known.toml --require-known-epoch", outdated)
	says(t, 1, restore+" --epochs known.toml", outdated)
	require.NoDirExists(t, "next")
	says(t, 0, restore+" --epochs known.toml --trust-retired-keys", outdated, "Founded")
	says(t, 0, "backup refound b --epochs known.toml --config net/replica0/node.toml --trust-retired-keys", outdated, " --trust-retired-keys\n")
}

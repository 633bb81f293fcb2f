package setup

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A replica saves only the epochs that it has executed, names each member that leaves once, and overwrites no other
// history.
func TestExecutedEpochsAreSaved(t *testing.T) {
	founders := certtest.New("bank", 1)
	cluster := Cluster{GenesisFile: filepath.Join(t.TempDir(), "genesis.toml"), Genesis: founders.Genesis, Epochs: founders.Epochs}
	var log strings.Builder
	keeper := func() *epochKeeper {
		return &epochKeeper{node: new(Node), log: slog.New(slog.NewTextHandler(&log, nil)), cluster: cluster}
	}
	saved := func() int {
		history, err := genesis.ReadEpochs(cluster.GenesisFile, &cluster.Genesis)
		require.NoError(t, err)
		return int(history.Epoch())
	}
	k, certs := keeper(), founders.Replace(128, 1).Replace(256, 1).Epochs.Certs()

	for _, executed := range []int{127, 128, 255, 256, 257} {
		require.NoError(t, k.keep(certs, message.Seq(executed)))
		require.Equal(t, executed/128, saved())
		require.Equal(t, executed/128, strings.Count(log.String(), "backup_keys"))
	}

	require.NoError(t, keeper().keep(certs, 128))
	fork := founders.Replace(256, 1).Replace(384, 1).Replace(512, 1).Epochs.Certs()
	require.ErrorIs(t, keeper().keep(fork, 256), message.ErrCert)
	require.ErrorIs(t, keeper().keep(fork, 512), message.ErrCert)
	require.Equal(t, 2, saved())
}

package setup

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert/certtest"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// An unfinished restore prevents a start, unless the replica has already used its log in the new cluster (spec R4).
func TestUnfinishedRestorePreventsTheFirstStart(t *testing.T) {
	hardState := storage.Record{Slot: 2, Data: []byte{1}}
	epochs := certtest.New("bank", 1).Epochs
	for name, tc := range map[string]struct {
		owner      message.Digest
		used, want bool
	}{
		"unused log":             {epochs.Cluster(), false, true},
		"log of the old cluster": {message.Digest{1}, true, true},
		"used log":               {epochs.Cluster(), true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			n := &Node{File: "node.toml", Settings: NodeFile{Log: "log"}}
			n.Epochs = epochs
			require.NoError(t, os.WriteFile(UnfinishedRestore(n.File, epochs.Cluster()), nil, 0o600))
			require.True(t, n.restoreInterrupted(), "without a log")

			log, err := wal.Create("log", wal.Options{})
			require.NoError(t, err)
			require.NoError(t, logstore.Format(log, tc.owner, 0))
			if tc.used {
				require.NoError(t, log.Write([]storage.Record{hardState}))
				require.NoError(t, log.Sync())
			}
			require.NoError(t, log.Close())

			require.Equal(t, tc.want, n.restoreInterrupted())
		})
	}
}

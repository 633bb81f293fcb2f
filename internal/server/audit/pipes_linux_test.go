package audit

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// Whichever file of a replica is a pipe, no tool waits for its writer.
func TestPipeInPlaceOfEachFile(t *testing.T) {
	names := []string{"epochs.toml", "replica1/epochs.toml", "replica1/log/LOCK", "replica1/log/files", "replica1/log/files/snapshot-0000000000000008"}
	require.NoError(t, fs.WalkDir(os.DirFS("testdata/cluster"), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, name)
		}
		return err
	}))
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			dir := copySample(t)
			path := filepath.Join(dir, "..", name)
			require.NoError(t, os.RemoveAll(path))
			require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
			require.NoError(t, syscall.Mkfifo(path, 0o600))

			log, err := setup.FindLog(filepath.Join(dir, "log"))
			require.NoError(t, err)
			if log.Genesis != nil {
				_, _ = genesis.ReadEpochs(log.GenesisFile, log.Genesis)
			}
			a, err := Open(log, time.Now(), t.Logf)
			if err == nil {
				t.Log(a.Verify(t.Context()))
			}
		})
	}
}

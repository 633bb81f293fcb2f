package state

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// The commands do not wait for the writer of a pipe in a state that somebody has supplied.
func TestPipeInASource(t *testing.T) {
	const snapshot = "snapshot-0000000000000008"
	for pipe, source := range map[string]string{"LOCK": ".", "db/MANIFEST-000001": ".", snapshot: snapshot} {
		dir := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(dir, "db"), 0o700))
		require.NoError(t, syscall.Mkfifo(filepath.Join(dir, pipe), 0o600))

		_, err := openSource(filepath.Join(dir, source))

		require.ErrorContains(t, err, "a regular file", pipe)
	}
}

package view

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// A view of the files is read-only, and does not change when the replica removes a snapshot.
func TestOutlivesRemoval(t *testing.T) {
	dir := t.TempDir()
	log, err := wal.Create(dir, wal.Options{})
	require.NoError(t, err)
	w := snapshot.NewWriter(log, snapshot.Manifest{Point: message.Point{Seq: 4}})
	_, err = w.Write(make([]byte, 2*snapshot.ChunkBytes+100))
	require.NoError(t, err)
	_, err = w.Commit()
	require.NoError(t, errors.Join(err, w.Close()))

	view, err := Open(wal.OS, dir)
	require.NoError(t, err)
	defer view.Close()

	require.ErrorIs(t, snapshot.Remove(view, 4), errReadOnly)
	require.NoError(t, errors.Join(snapshot.Remove(log, 4), log.Close()))
	require.NoError(t, recovery.Files{Files: view}.Verify(4, message.Digest{}, io.Discard))
}

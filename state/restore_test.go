package state_test

import (
	"bytes"
	"io"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// storeAndSnapshot returns a store that has executed block 1, and its snapshot.
func storeAndSnapshot(t *testing.T) (*state.Store, []byte) {
	s := openStore(t, counting(1, ""), memoryDir(t))
	s.Execute(&pbft.Block{Seq: 1, Ops: make([]pbft.Op, 1)})
	var snapshot bytes.Buffer
	require.NoError(t, s.Snapshot(&snapshot))
	return s, snapshot.Bytes()
}

// Only a readable download is compared with the block for which it was offered.
func TestVerifySnapshotReportsTheFirstFault(t *testing.T) {
	s, snapshot := storeAndSnapshot(t)

	digest, err := s.VerifySnapshot(bytes.NewReader(snapshot))
	require.NoError(t, err)
	require.Equal(t, s.Digest(), digest)

	_, err = s.VerifySnapshot(exec.Download{Reader: bytes.NewReader(snapshot[:len(snapshot)-1]), Seq: 1})
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

// A replica sets a snapshot aside unless Restore says that this machine is at fault (spec R7).
func TestRestoreTellsABadSnapshotFromAFailedDatabase(t *testing.T) {
	s, snapshot := storeAndSnapshot(t)

	err := s.Restore(bytes.NewReader(snapshot[1:]))
	require.Error(t, err)
	require.NotErrorAs(t, err, new(exec.Aborted))

	require.NoError(t, s.Close())
	var aborted exec.Aborted
	require.ErrorAs(t, s.Restore(bytes.NewReader(snapshot)), &aborted)
	require.ErrorIs(t, aborted.Cause, fs.ErrClosed)
}

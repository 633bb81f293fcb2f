package state_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
)

// The digest does not cover the block that a snapshot names, so the test of a download compares that too (spec C7).
func TestDownloadOfAnotherBlock(t *testing.T) {
	s, err := counting(1, "").Open(t.TempDir())
	require.NoError(t, err)
	defer s.Close()
	var snapshot bytes.Buffer
	require.NoError(t, s.Snapshot(&snapshot))

	_, err = s.VerifySnapshot(exec.Download{Reader: bytes.NewReader(snapshot.Bytes())})
	require.NoError(t, err)
	_, err = s.VerifySnapshot(exec.Download{Reader: &snapshot, Seq: 8})
	require.ErrorContains(t, err, "names block 0")
}

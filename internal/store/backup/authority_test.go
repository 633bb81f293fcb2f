package backup_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A backup rests on the older of two epochs: that of its snapshot's certificate, and the one that it ends in (spec
// K10).
func TestAuthority(t *testing.T) {
	old := backuptest.New(16, 1)
	current, fork := old.Replace(8), old.Fork(6)
	const contradicts = 99
	for name, test := range map[string]struct {
		certifier *backuptest.Chain // of the snapshot; nil if there is none
		snapshot  message.Seq
		signers   *backuptest.Chain // of the blocks, whose history the backup has
		last      message.Seq
		want      message.Epoch
	}{
		"all current":                {current, 4, current, 10, 1},
		"from the genesis":           {nil, 0, current, 10, 1},
		"an old snapshot":            {old, 4, current, 10, 0},
		"old blocks up to the root":  {nil, 0, old, 8, 1},
		"old blocks below the root":  {nil, 0, fork, 7, 0},
		"nothing":                    {nil, 0, old, 0, 0},
		"another root":               {nil, 0, fork, 8, contradicts},
		"a snapshot of another root": {fork, 8, fork, 8, contradicts},
		"old blocks above the root":  {nil, 0, old, 9, contradicts},
		"an old snapshot above it":   {old, 12, old, 12, contradicts},
		"another history":            {nil, 0, old.Replace(12), 14, contradicts},
		"a longer history":           {current.Replace(12), 4, current.Replace(12), 14, 2},
	} {
		var file bytes.Buffer
		w := backuptest.Must(backup.NewWriter(&file, &old.Genesis))
		require.NoError(t, w.Epochs(test.signers.Epochs), name)
		if test.certifier != nil {
			require.NoError(t, w.Snapshot(test.certifier.Snapshot(test.snapshot, nil, 0)), name)
		}
		if test.last > test.snapshot {
			require.NoError(t, w.Blocks(test.signers.Blocks[test.snapshot+1:test.last+1], nil, test.signers.Commit(test.last)), name)
		}
		require.NoError(t, w.Close(), name)
		s := backuptest.Must(backup.Verify(&file, old.Cluster))
		a, err := s.Authority(current.Epochs)
		if test.want == contradicts {
			require.ErrorIs(t, err, backup.ErrHistory, name)
		} else {
			require.NoError(t, err, name)
			require.Equal(t, backup.Authority{Trusted: test.want, Newest: max(test.want, 1)}, a, name)
		}
	}
}

// Retired keys cannot replace the block that ends their epoch in a backup that has that epoch's certificate (spec K1).
func TestEndOfAnEpochIsFixed(t *testing.T) {
	old := backuptest.New(16, 1)
	fork, w := old.Fork(6), backuptest.Must(backup.NewWriter(io.Discard, &old.Genesis))
	require.NoError(t, w.Epochs(old.Replace(8).Epochs))
	require.ErrorIs(t, w.Snapshot(fork.Snapshot(8, nil, 0)), backup.ErrInvalid)
	require.ErrorIs(t, w.Blocks(fork.Blocks[1:9], nil, fork.Commit(8)), backup.ErrInvalid)
}

// Only a snapshot that a later epoch has certified shows that the end of an epoch is of an earlier generation (spec
// K7).
func TestWhichEndsAreCompared(t *testing.T) {
	old := backuptest.New(16, 1)
	current := old.Replace(8)
	for certifier, want := range map[*backuptest.Chain][2]int{old: {1, 1}, current: {1, 0}} {
		for again := range uint64(2) {
			w := backuptest.Must(backup.NewWriter(io.Discard, &old.Genesis))
			require.NoError(t, w.Epochs(current.Epochs))
			require.NoError(t, w.Snapshot(certifier.Snapshot(4, nil, again)))
			s := w.Summary()
			require.Len(t, s.States(), want[again])
		}
	}
}

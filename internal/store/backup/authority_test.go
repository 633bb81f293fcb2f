package backup_test

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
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

// summaryOf verifies a backup with some records after the genesis.
func summaryOf(c *backuptest.Chain, list ...[]byte) backup.Summary {
	return backuptest.Must(backup.Verify(bytes.NewReader(fileOf(genesisOf(c), slices.Concat(list...))), c.Cluster))
}

// A block that is only prepared may differ from the end of its epoch. The backup then rests on that epoch (spec K10).
func TestAbandonedPreparedBlock(t *testing.T) {
	old := backuptest.New(4, 1)
	fork := old.Fork(4)
	s := summaryOf(old, proofOf(fork.Prepare(4)), blockOf(fork, 1, func(m *message.Blocks) { m.Blocks = fork.Blocks[1:] }))

	a, err := s.Authority(old.Replace(4).Epochs)

	require.NoError(t, err)
	require.Equal(t, backup.Authority{Trusted: 0, Newest: 1}, a)
}

// A backup is compared with the states of the newest recovery generation that a quorum has certified. A snapshot is
// confirmed only by one of them that executing the backup reaches (spec K1, K7).
func TestCertifiedStates(t *testing.T) {
	old, state := backuptest.New(12, 1), message.Digest{1}
	current := old.Replace(8)
	epochs := epochsOf(current.Epochs.Certs()...)
	snapshotAt := func(seq message.Seq) []byte {
		m := &snapshot.Manifest{Point: old.Points[seq], State: state}
		return snapshotOf(current.At(seq).Certify(m), m)
	}
	blocksTo := func(cert *message.CheckpointCert) []byte {
		return slices.Concat(proofOf(cert), blockOf(old, cert.Seq-3, func(m *message.Blocks) { m.Blocks = old.Blocks[cert.Seq-3 : cert.Seq+1] }))
	}
	for name, test := range map[string]struct {
		list        records
		states      []message.Seq
		unconfirmed bool
	}{
		"no snapshot":                 {records{epochs}, []message.Seq{8}, false},
		"only a snapshot":             {records{snapshotAt(4)}, []message.Seq{4}, true},
		"a later checkpoint":          {records{snapshotAt(4), blocksTo(old.Checkpoint(8, state, state, 0))}, []message.Seq{8}, false},
		"an end after the last block": {records{epochs, snapshotAt(4)}, []message.Seq{4, 8}, true},
		"an end before the snapshot":  {records{epochs, snapshotAt(12)}, []message.Seq{12, 8}, true},
		"a later generation":          {records{epochs, snapshotAt(8), blocksTo(current.Checkpoint(12, state, state, 1))}, []message.Seq{12}, false},
	} {
		s := summaryOf(old, test.list...)

		var states []message.Seq
		for _, c := range s.States() {
			states = append(states, c.Seq)
		}
		require.Equal(t, test.states, states, name)
		require.Equal(t, test.unconfirmed, s.Unconfirmed(), name)
	}
}

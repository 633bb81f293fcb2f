package statesync

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// A snapshot that was set aside stays until a newer one is certified. The snapshot that is being served stays open
// until one is removed, so that the space of a removed file is freed (spec R7).
func TestSnapshotsSetAsideAreRemoved(t *testing.T) {
	n := parttest.NewNode(t)
	var warnings strings.Builder
	n.Life.Log = slog.New(slog.NewTextHandler(&warnings, nil))
	files := NewFiles(n.Life, recovery.Files{Files: n.Log}, nil)
	own := map[message.Seq]transfer.Own{}
	for _, seq := range []message.Seq{4, 8, 12} {
		m, err := snapshot.NewWriter(n.Log, snapshot.Manifest{Point: message.Point{Seq: seq}}).Commit()
		require.NoError(t, err)
		own[seq] = transfer.Own{Seq: seq, Root: m.Root()}
	}
	cfg := transfer.Config{Members: n.Door.Members(), Interval: parttest.Interval}
	e, err := New(files, n.Store, cfg, Start{Kept: []transfer.Own{own[8]}})
	require.NoError(t, err)
	_, err = e.readPart(&message.FetchState{Seq: 8, Root: own[8].Root})
	require.NoError(t, err)
	e.removeObsolete()
	require.NotNil(t, e.served)

	e.certified = 8
	e.removeObsolete()

	left, err := files.Dir.List()
	require.NoError(t, err)
	require.Equal(t, []message.Seq{8, 12}, left)
	require.Nil(t, e.served)
	require.Empty(t, warnings.String())
}

// idleHost ignores compactions.
type idleHost struct{ Host }

func (idleHost) Compact(message.Seq) {}

// readyToCompact returns a service with certified snapshots of blocks 4 and 8, whose log is longer than it need be.
func readyToCompact(t *testing.T) *Service {
	n := parttest.NewNode(t)
	var kept []transfer.Own
	for _, seq := range []message.Seq{4, 8} {
		m, err := snapshot.NewWriter(n.Log, snapshot.Manifest{Point: message.Point{Seq: seq}}).Commit()
		require.NoError(t, err)
		kept = append(kept, transfer.Own{Seq: seq, Root: m.Root(), Cert: &message.SnapshotCert{Seq: seq, Root: m.Root()}})
	}
	cfg := transfer.Config{Members: n.Door.Members(), Interval: parttest.Interval, KeepBytes: 1}
	e, err := New(NewFiles(n.Life, recovery.Files{Files: n.Log}, nil), n.Store, cfg, Start{})
	require.NoError(t, err)
	e.machine = transfer.NewMachine(cfg, kept, []transfer.Mark{{Seq: 8}, {Seq: 12, Bytes: 100}}, 1)
	e.machine.Stable(12)
	e.host = idleHost{}
	return e
}

// The older of two certified snapshots stays, in case the newer one is damaged (spec C5).
func TestOlderCertifiedSnapshotStays(t *testing.T) {
	e := readyToCompact(t)
	e.certified = 8

	e.removeObsolete()

	left, err := e.files.Dir.List()
	require.NoError(t, err)
	require.Equal(t, []message.Seq{4, 8}, left)
}

// Spec S6: faulty members alone cannot give a replica the problem snapshots, and a newer certificate ends it.
func TestProblemOfDifferentSnapshots(t *testing.T) {
	e := readyToCompact(t)
	older, newest := e.snapshots()[0], e.snapshots()[1]
	report := func(d transfer.Difference) {
		e.carryOutKeeper(&transfer.KeeperOutput{Differ: []transfer.Difference{d}})
	}

	report(transfer.Difference{Seq: newest.Seq})
	require.Empty(t, e.Status().Differ)

	report(transfer.Difference{Seq: older.Seq, Outvoted: true})
	require.Empty(t, e.Status().Differ, "a newer snapshot is certified")

	report(transfer.Difference{Seq: newest.Seq, Outvoted: true})
	require.Contains(t, e.Status().Differ, "snapshots of block 8 differ")

	e.endDifference(newest.Seq)
	require.NotEmpty(t, e.Status().Differ)

	e.carryOutKeeper(&transfer.KeeperOutput{Store: []*message.SnapshotCert{{Seq: newest.Seq + 4}}})
	require.Empty(t, e.Status().Differ)

	report(transfer.Difference{Seq: newest.Seq + 8, Outvoted: true})
	report(transfer.Difference{Seq: newest.Seq, Outvoted: true})
	require.Contains(t, e.Status().Differ, "snapshots of block 16 differ", "a late report does not replace a newer one")
}

// A learner never votes, and a member votes only two checkpoints after its snapshot.
func TestDifferenceNamesTheRootWithoutAVote(t *testing.T) {
	e := readyToCompact(t)
	own, other := e.snapshots()[1], message.Digest{77}
	report := func(votes ...message.Snapshot) string {
		e.noteDifference(&transfer.Difference{Seq: own.Seq, Votes: votes, Outvoted: true})
		return e.Status().Differ
	}
	first, second := message.Snapshot{Signer: 1, Root: other}, message.Snapshot{Signer: 2, Root: other}

	require.Contains(t, report(first, second), fmt.Sprintf("%v at replica 1, 2; %v at this replica; either", other, own.Root))
	require.Contains(t, report(first, second, message.Snapshot{Root: own.Root}), fmt.Sprintf("; %v at replica 0; either", own.Root))
}

// A peer's checkpoint certificate counts only if it matches the snapshot, and only once it is stored (spec C5).
func TestCertificateFromAPeer(t *testing.T) {
	s, other := newSample(t, 8, "state"), newSample(t, 8, "other")
	for failing := 1; ; failing++ {
		r := newReplica(t, 0, nil, s)
		r.disk.failCall(failing)

		r.confirmWith([]*message.CheckpointCert{other.Checkpoint, s.Checkpoint})

		confirmed := r.snapshots()[0].Checkpoint
		if !r.disk.hasFailed() {
			require.Equal(t, s.Checkpoint, confirmed)
			return
		}
		stored := r.files.Dir.ReadCheckpoint(recovery.CheckpointName(8), s.Manifest)
		require.Equal(t, stored != nil, confirmed != nil, "call %d", failing)
	}
}

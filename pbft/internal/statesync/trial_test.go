package statesync

import (
	"io/fs"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
	"github.com/twothirds-bft/twothirds/storage"
)

// A phase that could not be stored does not take effect (spec G9).
func TestPhaseMustBeDurable(t *testing.T) {
	files := NewFiles(parttest.NewLife(t), recovery.Files{Files: failingFiles{err: storage.ErrFileName}}, nil)

	require.Error(t, files.SetPhase(Confirmed))

	require.Equal(t, NoTrial, files.Trial().Phase)
}

// Only a confirmation clears the charges of the sources (spec G9).
func TestChargesOutlastAFailedTrial(t *testing.T) {
	n := parttest.NewNode(t)
	files := NewFiles(n.Life, recovery.Files{Files: n.Log}, nil)
	require.NoError(t, files.storeTrial(Trial{Phase: Tried, Seq: 8, Charges: map[message.ReplicaID]time.Duration{1: trialTime}}))

	require.NoError(t, files.SetPhase(Discarded))
	require.NotEmpty(t, files.Trial().Charges)

	require.NoError(t, files.SetPhase(Confirmed))
	require.Empty(t, files.Trial().Charges)
}

// No part of a damaged record counts (spec G9).
func TestDamagedTrialCountsAsMissing(t *testing.T) {
	n := parttest.NewNode(t)
	files := NewFiles(n.Life, recovery.Files{Files: n.Log}, nil)
	require.NoError(t, snapshot.WriteFile(n.Log, trialName, []byte(`{"phase":"tried","block":"x"}`)))

	require.NoError(t, files.LoadTrial())

	require.Zero(t, files.Trial())
}

// The service wakes up at the end of a trial at the latest (spec G9).
func TestTrialSetsADeadline(t *testing.T) {
	n := parttest.NewNode(t)
	e := &Service{Life: n.Life, files: NewFiles(n.Life, recovery.Files{Files: n.Log}, nil)}
	require.NoError(t, e.files.storeTrial(Trial{Phase: Tried, Charges: map[message.ReplicaID]time.Duration{0: time.Hour}}))
	began := e.Clock.Now()
	end := began.Add(time.Hour)

	for next, want := range map[clock.Instant]clock.Instant{{}: end, end.Add(1): end, end.Add(-1): end.Add(-1)} {
		wake, err := e.limitTrial(began, next)

		require.NoError(t, err)
		require.Equal(t, want, wake)
	}
}

// afterEpochEnd returns the validator of the epoch that follows a checkpoint.
func afterEpochEnd(t *testing.T, n *parttest.Node, end message.CheckpointBody) *message.Door {
	t.Helper()
	next, err := message.NewMembers(1, n.Door.Members().List())
	require.NoError(t, err)
	end.Members = next.Digest()
	vote := &message.Checkpoint{CheckpointBody: end}
	_, err = n.Door.Sign(n.Key, 0, vote)
	require.NoError(t, err)
	stable := message.CheckpointCert{CheckpointBody: end, Votes: []message.CertVote{{Seq: end.Seq, Sig: vote.Sig}}}
	history, err := n.Door.Epochs().Extend(cryptotest.NewRing(1).Verifier(), message.EpochCert{Stable: stable, Members: next.List()})
	require.NoError(t, err)
	return n.Door.For(history)
}

// A trial is confirmed only at the root, and only if the chain, the state and the session table all match (spec G9).
func TestConfirmationComparesEveryDigest(t *testing.T) {
	n := parttest.NewNode(t)
	files := NewFiles(n.Life, recovery.Files{Files: n.Log, Door: func() *message.Door { return n.Door }}, nil)
	right, wrong := message.Digest{1}, message.Digest{2}
	root := message.Point{Seq: 8, Chain: right}
	require.NoError(t, files.SetPhase(Tried))
	require.NoError(t, files.Confirm(root, right, right), "no epoch has ended")
	n.Door = afterEpochEnd(t, n, message.CheckpointBody{Seq: 8, Chain: right, State: right, Clients: right})

	require.NoError(t, files.Confirm(message.Point{Seq: 4}, wrong, wrong))
	require.Error(t, files.Confirm(message.Point{Seq: 8, Chain: wrong}, right, right))
	require.Error(t, files.Confirm(root, wrong, right))
	require.Error(t, files.Confirm(root, right, wrong))
	require.True(t, files.Trial().Pending())

	require.NoError(t, files.Confirm(root, right, right))
	require.False(t, files.Trial().Pending())
}

// stuckFiles removes no file.
type stuckFiles struct{ storage.Files }

func (stuckFiles) RemoveFile(string) error { return storage.ErrFileName }

// The record names a failed snapshot for as long as that exists, or a later start would trust it (spec G9).
func TestSnapshotIsRemovedBeforeItsRecord(t *testing.T) {
	n := parttest.NewNode(t)
	files := NewFiles(n.Life, recovery.Files{Files: stuckFiles{n.Log}}, nil)
	tried := Trial{Phase: Tried, Seq: 8}
	require.NoError(t, files.storeTrial(tried))

	require.Error(t, files.SetPhase(Discarded))

	require.Equal(t, tried, files.Trial())
}

// unreadableFiles opens no file.
type unreadableFiles struct {
	storage.Files

	err error
}

func (f unreadableFiles) OpenFile(string) (storage.File, error) { return nil, f.err }

// A record whose content is lost counts as missing, but one that may be readable later does not (spec G9).
func TestUnreadableTrial(t *testing.T) {
	for cause, want := range map[error]error{storage.ErrCorrupt: nil, fs.ErrPermission: fs.ErrPermission} {
		files := NewFiles(parttest.NewLife(t), recovery.Files{Files: unreadableFiles{err: cause}}, nil)

		require.ErrorIs(t, files.LoadTrial(), want)
	}
}

func fourMembers(t *testing.T, epoch message.Epoch) *message.Members {
	t.Helper()
	var list []message.Member
	for id := range message.ReplicaID(4) {
		list = append(list, message.Member{ID: id, Key: message.PublicKey{byte(id)}, Power: 1})
	}
	members, err := message.NewMembers(epoch, list)
	require.NoError(t, err)
	return members
}

// downloadingIn returns a service in the given epoch that downloads a snapshot of block 8, which epoch 0 has certified.
// It can remove no file.
func downloadingIn(t *testing.T, epoch message.Epoch) *Service {
	t.Helper()
	members := fourMembers(t, epoch)
	cfg := transfer.KeeperConfig{Members: members, Interval: parttest.Interval, Root: 100 * message.Seq(epoch)}
	m := transfer.NewMachine(transfer.Config{KeeperConfig: cfg}, nil, nil, 1)
	m.Stable(0)
	now := clock.At(1)
	for _, id := range []message.ReplicaID{1, 2} {
		m.Linked(id)
		m.Take(id, &message.Status{Stable: 16}, now)
		m.Take(id, &message.Holds{First: 8, Snapshots: []message.SnapshotCert{{Seq: 8}}}, now)
	}
	for turns := 0; len(m.Output(now).Ask) == 0; turns++ {
		require.Less(t, turns, 100, "no download begins")
		now = now.Add(time.Second)
	}
	n := parttest.NewNode(t)
	return &Service{Life: n.Life, machine: m, members: members, files: NewFiles(n.Life, recovery.Files{Files: stuckFiles{n.Log}}, nil)}
}

// Only the snapshot of a past epoch gets a trial (spec G9).
func TestWhichDownloadsAreRecorded(t *testing.T) {
	for epoch, want := range map[message.Epoch]Phase{0: NoTrial, 1: Downloaded} {
		e := downloadingIn(t, epoch)

		require.NoError(t, e.markProvisional(8))

		require.Equal(t, want, e.files.Trial().Phase)
	}
}

// A new record does not replace that of a snapshot which still exists, or the replica would vouch for it (spec G9).
func TestRecordOutlastsItsSnapshot(t *testing.T) {
	e := downloadingIn(t, 1)
	old := Trial{Phase: Confirmed, Seq: 4}
	require.NoError(t, e.files.storeTrial(old))

	require.Error(t, e.markProvisional(8))

	require.Equal(t, old, e.files.Trial())
}

func TestTrialOutlastsARestart(t *testing.T) {
	n := parttest.NewNode(t)
	tried := Trial{Phase: Tried, Seq: 8, Source: 1}
	require.NoError(t, NewFiles(n.Life, recovery.Files{Files: n.Log}, nil).storeTrial(tried))
	files := NewFiles(n.Life, recovery.Files{Files: n.Log}, nil)

	require.NoError(t, files.LoadTrial())

	require.Equal(t, tried, files.Trial())
}

// A snapshot that is made during a trial would outlive its failure. The existing snapshots stay (spec G9).
func TestNoSnapshotIsMadeDuringATrial(t *testing.T) {
	for phase, makes := range map[Phase]bool{NoTrial: true, Tried: false, Confirmed: true} {
		r := newReplica(t, 0, nil)
		cfg := transfer.KeeperConfig{Members: r.members, Interval: parttest.Interval, Every: 1}
		r.machine = transfer.NewMachine(transfer.Config{KeeperConfig: cfg}, []transfer.Own{{Seq: 4}}, nil, 1)
		require.NoError(t, r.files.SetPhase(phase))
		require.False(t, r.OnExecuted(4))

		r.logOffset += transfer.LeastBytes

		require.Equal(t, makes, r.OnExecuted(8), phase)
		require.Equal(t, []message.Seq{4}, r.relied(), phase)
	}
}

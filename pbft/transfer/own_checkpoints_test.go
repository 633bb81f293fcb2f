package transfer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// writtenOf returns a snapshot as a local one that has neither certificate.
func writtenOf(s *transfer.State) transfer.Own {
	return transfer.Own{Seq: s.Cert.Seq, Root: s.Cert.Root}
}

// voteFor has f+1 members vote for a snapshot.
func (j *joiner) voteFor(s *transfer.State) {
	for _, id := range []message.ReplicaID{11, 12} {
		j.Take(id, &message.Snapshot{Seq: s.Cert.Seq, Root: s.Cert.Root, Signer: id}, j.now)
	}
}

// A snapshot displaces no other before the replica has its checkpoint certificate, whoever votes for it (spec C5).
func TestOnlyAConfirmedSnapshotDisplacesAnother(t *testing.T) {
	s := stateAt(8)
	j := confirming(t, ownOf(stateAt(4)), ownOf(stateAt(6)), writtenOf(s))
	j.Cut(4 * interval)

	j.voteFor(s)
	out := j.Output(j.now)
	require.Empty(t, out.Store)
	require.Empty(t, out.Remove)

	j.Confirmed(s.Checkpoint)
	out = j.Output(j.now)
	require.Len(t, out.Store, 1)
	require.Equal(t, []message.Seq{4 * interval}, out.Remove)
}

// No certificate matches a snapshot from a replay that has changed the state. A replica that has nothing else offers it
// all the same, so that a lagging member's operator can consent to it (spec C5, C7).
func TestUnconfirmedSnapshotIsTheLastResort(t *testing.T) {
	s := stateAt(8)
	for first, offers := range map[message.Seq]int{1: 0, 4 * interval: 1} {
		j := confirming(t, writtenOf(s))
		j.Cut(first)
		j.Stable(10 * interval)

		j.voteFor(s)

		require.Len(t, j.Output(j.now).Sign, 1)
		require.Len(t, j.Offers(first).Snapshots, offers)
	}
}

// Earlier releases have certified snapshots without checkpoint certificates. No block is given up for those (spec C5).
func TestCompactionNeedsAConfirmedSnapshot(t *testing.T) {
	for _, confirmed := range []message.Seq{4, 6} {
		here := []transfer.Own{ownOf(stateAt(4)), ownOf(stateAt(6))}
		here[0].Checkpoint, here[1].Checkpoint = nil, nil
		cfg := transfer.KeeperConfig{Members: members(t, 4), Self: 10, Interval: interval, KeepBytes: 1}
		log := []transfer.Mark{{Seq: 7 * interval}, {Seq: 8 * interval, Bytes: 100}}
		m := transfer.NewMachine(transfer.Config{KeeperConfig: cfg, Confirm: true}, here, log, 1)
		require.Zero(t, m.KeepFrom(8*interval))

		m.Confirmed(stateAt(confirmed).Checkpoint)

		require.Equal(t, here[0].Seq, m.KeepFrom(8*interval))
	}
}

// A replica asks its peers only for a certificate that its own disk lacks, and takes one answer to each question.
func TestPeersAreAskedForAMissingCertificate(t *testing.T) {
	s := stateAt(8)
	j := confirming(t, writtenOf(s), transfer.Own{Seq: 8*interval + 1})
	answer := func(from message.ReplicaID, c *message.CheckpointCert) []*message.CheckpointCert {
		j.Take(from, &message.Blocks{Stable: c}, j.now)
		return j.Output(j.now).Received
	}
	want := map[message.ReplicaID][]message.Seq{11: {s.Cert.Seq}, 12: {s.Cert.Seq}}
	j.Unlinked(13)
	j.Stable(9 * interval)

	require.Empty(t, j.questions(0))
	require.Equal(t, want, j.questions(250*clock.Millisecond))
	require.Empty(t, j.questions(4*second))
	require.Equal(t, want, j.questions(second))

	require.Empty(t, answer(11, nil))
	require.Empty(t, answer(11, stateAt(9).Checkpoint))
	require.Len(t, answer(11, s.Checkpoint), 1)
	require.Empty(t, answer(11, s.Checkpoint))
	require.Len(t, answer(12, s.Checkpoint), 1)

	j.Confirmed(s.Checkpoint)
	require.Empty(t, j.questions(5*second))
	require.Zero(t, j.Output(j.now).Next, "an idle replica sets no timer")
}

// ownOf returns a snapshot as a local one that is certified and confirmed.
func ownOf(s *transfer.State) transfer.Own {
	return transfer.Own{Seq: s.Cert.Seq, Root: s.Cert.Root, Cert: &s.Cert, Checkpoint: s.Checkpoint}
}

// A replica looks for the certificates that its snapshots lack, once their checkpoints are stable.
func TestWhichLocalSnapshotsAreConfirmed(t *testing.T) {
	here := []transfer.Own{ownOf(stateAt(7)), ownOf(stateAt(8)), {Seq: 9 * interval}}
	here[1].Checkpoint = nil
	for confirm, want := range map[bool][]message.Seq{true: {8 * interval}, false: nil} {
		j := joinerWith(t, transfer.Config{Confirm: confirm}, here...)

		j.Stable(8 * interval)

		require.Equal(t, want, j.Output(j.now).Confirm)
	}
}

// A certificate counts only for a snapshot that is written, because only then can it have been compared with it.
func TestUnwrittenSnapshotIsNotConfirmed(t *testing.T) {
	j, s := confirming(t), stateAt(8)
	j.Confirmed(s.Checkpoint)
	require.True(t, j.Executed(transfer.Mark{Seq: s.Cert.Seq, Bytes: transfer.LeastBytes}))
	j.Stable(s.Cert.Seq)
	require.Empty(t, j.Output(j.now).Confirm)

	j.Confirmed(s.Checkpoint)
	j.Written(s.Cert.Seq, s.Cert.Root, 1)

	require.Equal(t, []message.Seq{s.Cert.Seq}, j.Output(j.now).Confirm)
}

// A replica answers only the question for the checkpoint of one of its certified snapshots.
func TestWhichCheckpointCertificatesAreServed(t *testing.T) {
	certified, uncertified := ownOf(stateAt(8)), ownOf(stateAt(9))
	uncertified.Cert = nil
	j := confirming(t, certified, uncertified)
	answers := func(from, want message.Seq) []*message.CheckpointCert {
		j.Take(11, &message.Fetch{From: message.Point{Seq: from}, Want: message.Point{Seq: want}}, j.now)
		return sent[*message.CheckpointCert](j.Output(j.now))
	}

	require.Equal(t, []*message.CheckpointCert{certified.Checkpoint}, answers(certified.Seq-1, certified.Seq))
	require.Empty(t, answers(certified.Seq-2, certified.Seq), "it asks for blocks")
	require.Empty(t, answers(uncertified.Seq-1, uncertified.Seq))
	require.Empty(t, answers(interval-1, interval))
}

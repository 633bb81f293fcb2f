package transfer_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// withSnapshot returns the Machine of member 11 of four, which has voted for its snapshot of the first checkpoint.
func withSnapshot(t *testing.T) *transfer.Machine {
	cfg := transfer.Config{Members: members(t, 4), Self: 11, Interval: interval}
	m := transfer.NewMachine(cfg, []transfer.Own{{Seq: interval, Root: rootOf(interval)}}, nil, 1)
	m.Stable(3 * interval)
	m.Linked(12)
	require.Len(t, m.Output(clock.At(1)).Sign, 1)
	m.Signed(voteIn(0, 11))
	return m
}

func voteIn(epoch message.Epoch, id message.ReplicaID) *message.Snapshot {
	return &message.Snapshot{Epoch: epoch, Seq: interval, Root: rootOf(interval), Signer: id}
}

// shifted returns the members 11 to 14 of epoch 1, so each has another index than before.
func shifted(t *testing.T, ownPower uint64) *message.Members {
	list := members(t, 5).List()[1:]
	list[0].Power = ownPower
	next, err := message.NewMembers(1, list)
	require.NoError(t, err)
	return next
}

// Votes of two epochs never form one certificate, so a voter signs again. An observer does not (spec G9, G2).
func TestSnapshotVotesBeginAgainInAnEpoch(t *testing.T) {
	m, now := withSnapshot(t), clock.At(2)
	m.SetEpoch(shifted(t, 1), 0)
	m.Take(12, voteIn(1, 12), now)
	m.Take(13, voteIn(0, 13), now)
	out := m.Output(now)
	require.Empty(t, out.Store)
	require.Equal(t, []message.Snapshot{*voteIn(1, 0)}, out.Sign)
	m.Signed(voteIn(1, 11))
	require.EqualValues(t, 1, m.Output(now).Store[0].Epoch)

	m = withSnapshot(t)
	m.SetEpoch(shifted(t, 0), 0)
	require.Empty(t, m.Output(now).Sign)
}

// A certificate of an earlier epoch does not certify a local snapshot (spec G9).
func TestEarlierSnapshotCertIsNotAdopted(t *testing.T) {
	m, now := withSnapshot(t), clock.At(2)
	m.SetEpoch(shifted(t, 1), 0)

	m.Take(12, &message.Holds{Snapshots: []message.SnapshotCert{*certBy(interval, 12, 13)}}, now)

	require.Empty(t, m.Output(now).Store)
}

// certBy returns a certificate of epoch 0.
func certBy(seq message.Seq, signers ...message.ReplicaID) *message.SnapshotCert {
	c := &message.SnapshotCert{Seq: seq, Root: rootOf(seq)}
	for _, id := range signers {
		c.Votes = append(c.Votes, message.CertVote{Signer: id, Seq: seq})
	}
	return c
}

// In a new epoch a voter signs a snapshot again if it has built it, or has started from it and passed a stable
// checkpoint since. That also holds if it restarts before it has signed (spec G9).
func TestVotersSignOnlyWhatTheyHaveVerified(t *testing.T) {
	for name, c := range map[string]struct {
		own    transfer.Own
		stable message.Seq
		signs  bool
	}{
		"signed before":          {transfer.Own{Seq: interval, Cert: certBy(interval, 11, 12)}, 3 * interval, true},
		"restored and confirmed": {transfer.Own{Seq: interval, Cert: certBy(interval, 10, 12), Restored: true}, 3 * interval, true},
		"not confirmed yet":      {transfer.Own{Seq: interval, Cert: certBy(interval, 10, 12), Restored: true}, 2 * interval, false},
		"only downloaded":        {transfer.Own{Seq: interval, Cert: certBy(interval, 10, 12)}, 3 * interval, false},
		"not at a checkpoint":    {transfer.Own{Seq: interval + 1}, 4 * interval, false},
	} {
		for _, startsWith := range []*message.Members{members(t, 4), shifted(t, 1)} {
			cfg := transfer.Config{Members: startsWith, Self: 11, Interval: interval}
			m := transfer.NewMachine(cfg, []transfer.Own{c.own}, nil, 1)
			m.Stable(c.stable)
			if startsWith.Epoch() == 0 {
				m.SetEpoch(shifted(t, 1), 0)
			}
			require.Equal(t, c.signs, len(m.Output(clock.At(1)).Sign) == 1, name)
		}
	}
}

// To offer a certificate of an earlier epoch is to vouch for it, so the log must have led from its snapshot to a stable
// checkpoint (spec G9).
func TestUnconfirmedSnapshotOfAnEarlierEpochIsNotOffered(t *testing.T) {
	cfg := transfer.Config{Members: shifted(t, 1), Self: 11, Interval: interval}
	m := transfer.NewMachine(cfg, []transfer.Own{{Seq: interval, Cert: certBy(interval, 10, 12)}}, nil, 1)

	m.Stable(2 * interval)
	require.Empty(t, m.Offers(interval+1).Snapshots)

	m.Stable(3 * interval)
	require.Len(t, m.Offers(interval+1).Snapshots, 1)
	require.Empty(t, m.Offers(interval+2).Snapshots, "the log does not continue it")
}

// nextEpoch returns the same members in the next epoch.
func nextEpoch(t *testing.T, m *message.Members) *message.Members {
	next, err := message.NewMembers(m.Epoch()+1, m.List())
	require.NoError(t, err)
	return next
}

// An idle cluster certifies its snapshots again after a switch, and needs no new snapshot or block for that (spec G9).
func TestIdleClusterCertifiesAgain(t *testing.T) {
	c := newCrew(t, 4, 128<<20)
	c.compactLogs()
	before := c.list[0].Offers(1).Snapshots

	for _, h := range c.list[:3] {
		h.SetEpoch(nextEpoch(t, c.members), 0)
	}
	c.settle(60 * second)

	for _, h := range c.list[:3] {
		after := h.Offers(1).Snapshots
		require.Len(t, after, 2)
		for i := range after {
			require.EqualValues(t, 1, after[i].Epoch)
			require.Equal(t, before[i].Root, after[i].Root)
		}
		require.Zero(t, h.sent[message.KindFetchState])
	}
}

// If no other voter signs a replica's snapshots again, it asks for a new one, which takes their place (spec G9, C8).
func TestSnapshotsThatStayUncertifiedAreReplaced(t *testing.T) {
	r := newSound(t, 0)
	r.SetEpoch(nextEpoch(t, r.members), 0)
	require.Zero(t, r.Output(r.now).Fill, "votes may be on their way")

	out := r.Output(r.now.Add(10 * second))
	require.Len(t, sent[*message.FetchState](out), 1)
	require.True(t, r.execute(tip+interval, 0))
	for _, i := range []int{2, 3} {
		r.Take(r.id(i), &message.Snapshot{Epoch: 1, Seq: tip + interval, Root: rootOf(tip + interval), Signer: r.id(i)}, r.now)
	}

	require.EqualValues(t, 1, r.Offers(1).Snapshots[0].Epoch)
}

// joinerRoot is the block at which epoch 0 ends for a joiner.
const joinerRoot = 9 * interval

// joiner is member 10 of seven, which has no state and is linked to all others.
type joiner struct {
	*transfer.Machine

	members *message.Members
	now     clock.Instant
}

func newJoiner(members *message.Members) *joiner {
	cfg := transfer.Config{Members: members, Self: 10, Interval: interval}
	if members.Epoch() > 0 {
		cfg.Root = joinerRoot
	}
	j := &joiner{transfer.NewMachine(cfg, nil, nil, 1), members, clock.At(1)}
	j.Stable(0)
	for _, m := range members.List() {
		j.Linked(m.ID)
	}
	return j
}

// hear has some members report that their logs are compacted, and offer a certificate.
func (j *joiner) hear(c message.SnapshotCert, from ...message.ReplicaID) {
	for _, id := range from {
		j.Take(id, &message.Status{Stable: c.Seq + 2*interval}, j.now)
		j.Take(id, &message.Holds{First: c.Seq, Snapshots: []message.SnapshotCert{c}}, j.now)
	}
}

// asks reports whether the joiner requests a part within some time.
func (j *joiner) asks(d clock.Duration) bool {
	for end := j.now.Add(d); j.now.Before(end); j.now = j.now.Add(second) {
		if len(j.Output(j.now).Ask) > 0 {
			return true
		}
	}
	return false
}

// Keys of a past epoch can certify anything, so the current voters must vouch for a snapshot (spec G9).
func TestDownloadNeedsTheNewestEpoch(t *testing.T) {
	current, old := nextEpoch(t, members(t, 7)), *certBy(8*interval, 11, 12)
	renewed, other := old, old
	renewed.Epoch, other.Seq = 1, 9*interval

	j := newJoiner(current)
	j.hear(old, 11, 12)
	require.False(t, j.asks(600*second), "f members offer it")
	j.hear(other, 13)
	require.False(t, j.asks(600*second), "a third offers its root for another block")
	j.hear(old, 13)
	require.True(t, j.asks(3*second), "f+1 voters offer it before their epoch has certified it")

	j = newJoiner(current)
	j.hear(renewed, 11)
	require.True(t, j.asks(3*second))
}

// If a quorum has no certificate of the current epoch, it may need this replica's vote to get one. The replica then
// falls back on an older certificate (spec G9).
func TestStuckEpochFallsBackOnAnOlderCertificate(t *testing.T) {
	j := newJoiner(nextEpoch(t, members(t, 7)))
	j.hear(*certBy(8*interval, 11, 12), 11)
	j.Take(12, &message.Status{}, j.now)
	j.Take(13, &message.Status{}, j.now)
	unfit := message.SnapshotCert{Epoch: 1, Seq: interval}
	j.Stable(2 * interval)
	j.hear(unfit, 14)
	require.False(t, j.asks(600*second), "four voters have no certificate, and one has")

	j.Take(15, &message.Status{}, j.now)
	require.False(t, j.asks(39*second), "their votes may be on their way")
	require.True(t, j.asks(3*second))
}

// A download that began in an earlier epoch, in this process or the last, ends only once the new epoch has certified
// the same root. Its chunks are not downloaded again (spec G9).
func TestDownloadWaitsForTheNewEpoch(t *testing.T) {
	first := members(t, 7)
	h := newHeld(first, 8*interval, 0, 1)
	for _, startsWith := range []*message.Members{first, nextEpoch(t, first)} {
		j := newJoiner(startsWith)
		j.hear(h.Cert, 11)
		j.Begin(&h.State, func(message.Digest) bool { return true }, j.now)
		if startsWith == first {
			j.SetEpoch(nextEpoch(t, first), joinerRoot)
		}
		require.Nil(t, j.Output(j.now).Done)

		renewed := h.Cert
		renewed.Epoch = 1
		j.hear(renewed, 12)
		require.Empty(t, j.Output(j.now).Ask)
		require.Equal(t, renewed, j.Output(j.now).Done.Cert)
	}
}

// A member that was in an earlier epoch has refused HOLDS. It must not wait for the next repeat (spec G9).
func TestHoldsIsRepeatedToAMemberThatArrives(t *testing.T) {
	m, now := withSnapshot(t), clock.At(2)
	m.SetEpoch(shifted(t, 1), 0)
	m.Take(12, voteIn(1, 12), now)
	m.Take(13, voteIn(1, 13), now)
	told := func() (list []message.ReplicaID) {
		for _, o := range m.Output(now).Send {
			if o.Msg.Kind() == message.KindHolds {
				list = append(list, o.To)
			}
		}
		return slices.Clip(list)
	}
	require.Equal(t, []message.ReplicaID{12, 14}, told(), "a new member counts as linked")
	require.Empty(t, told())

	m.Reached(10) // it has left
	m.Reached(12)

	require.Equal(t, []message.ReplicaID{12}, told())
}

// Just after a switch no snapshot has a current certificate. A faulty member that votes first must not put a requested
// snapshot in the place of one that the correct voters are about to certify again (spec C5).
func TestRequestedSnapshotDisplacesNoneAtASwitch(t *testing.T) {
	r, requested := newSound(t, 0), message.Seq(tip+interval)
	r.Take(r.id(1), requestFor(t, 0, requested), r.now)
	require.True(t, r.execute(requested, 0))
	r.Stable(requested + 2*interval)
	r.SetEpoch(nextEpoch(t, r.members), requested+2*interval)
	r.Output(r.now)

	vote := message.Snapshot{Epoch: 1, Seq: requested, Root: rootOf(requested), Signer: r.id(0)}
	r.Signed(&vote)
	vote.Signer = r.id(1)
	r.Take(r.id(1), &vote, r.now)

	require.Empty(t, r.Output(r.now).Remove)
}

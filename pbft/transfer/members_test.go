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
	cfg := transfer.Config{KeeperConfig: transfer.KeeperConfig{Members: members(t, 4), Self: 11, Interval: interval}}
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
	m.SetMembers(shifted(t, 1))
	m.Take(12, voteIn(1, 12), now)
	m.Take(13, voteIn(0, 13), now)
	out := m.Output(now)
	require.Empty(t, out.Store)
	require.Equal(t, []message.Snapshot{*voteIn(1, 0)}, out.Sign)
	m.Signed(voteIn(1, 11))
	require.EqualValues(t, 1, m.Output(now).Store[0].Epoch)

	m = withSnapshot(t)
	m.SetMembers(shifted(t, 0))
	require.Empty(t, m.Output(now).Sign)
}

// A certificate of an earlier epoch is adopted if it is for the local snapshot, although a signer has left (spec G9).
func TestEarlierSnapshotCertIsAdopted(t *testing.T) {
	m, now := withSnapshot(t), clock.At(2)
	m.SetMembers(shifted(t, 1))
	cert := message.SnapshotCert{Seq: interval, Root: rootOf(2 * interval), Votes: []message.CertVote{{Signer: 10}, {Signer: 12}}}
	m.Take(12, &message.Holds{Snapshots: []message.SnapshotCert{cert}}, now)
	require.Empty(t, m.Output(now).Store)

	cert.Root = rootOf(interval)
	m.Take(12, &message.Holds{Snapshots: []message.SnapshotCert{cert}}, now)
	require.Equal(t, []*message.SnapshotCert{&cert}, m.Output(now).Store)
}

// A new epoch brings no vote for a snapshot that is certified already, or whose block is not a checkpoint (spec G9).
func TestSomeSnapshotsNeedNoNewVote(t *testing.T) {
	for _, own := range []transfer.Own{{Seq: interval, Cert: &message.SnapshotCert{Seq: interval}}, {Seq: interval + 1}} {
		cfg := transfer.Config{KeeperConfig: transfer.KeeperConfig{Members: members(t, 4), Self: 11, Interval: interval}}
		m := transfer.NewMachine(cfg, []transfer.Own{own}, nil, 1)
		m.Stable(4 * interval)

		m.SetMembers(shifted(t, 1))

		require.Empty(t, m.Output(clock.At(1)).Sign, "block %d", own.Seq)
	}
}

// A certificate of an earlier epoch is adopted only once, and only for a snapshot that is complete here (spec G9).
func TestEarlierSnapshotCertNeedsACompleteSnapshot(t *testing.T) {
	k := transfer.NewKeeper(transfer.KeeperConfig{Members: shifted(t, 1), Self: 11, Interval: interval, Least: 1}, nil, nil)
	stored := func() int {
		k.Certificate(&message.SnapshotCert{Seq: interval})
		return len(k.Output().Store)
	}
	require.Zero(t, stored(), "there is no snapshot")

	require.True(t, k.Checkpoint(transfer.Mark{Seq: interval, Bytes: 1}))
	require.Zero(t, stored(), "its root is not known yet")

	k.Written(interval, message.Digest{}, 1)
	require.Equal(t, 1, stored())
	require.Zero(t, stored(), "it is certified already")
}

// A member that was in an earlier epoch has refused HOLDS. It must not wait for the next repeat (spec G9).
func TestHoldsIsRepeatedToAMemberThatArrives(t *testing.T) {
	m, now := withSnapshot(t), clock.At(2)
	m.SetMembers(shifted(t, 1))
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

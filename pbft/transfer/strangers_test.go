package transfer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// stranger is not a member.
const stranger = 99

// Neither a stranger nor this replica's own identity can offer or request a snapshot.
func TestMachineHearsOnlyOtherMembers(t *testing.T) {
	for _, id := range []message.ReplicaID{stranger, 10} {
		j := confirming(t)

		j.Linked(id)
		j.hear(stateAt(8).Cert, id)
		j.Take(id, &message.FetchState{Seq: interval}, j.now)
		j.Unlinked(id)

		require.Zero(t, j.Output(j.now))
	}
}

// An offer counts only if it comes from a member, on a link that is up.
func TestFetcherHearsOnlyLinkedMembers(t *testing.T) {
	f := transfer.NewFetcher(transfer.FetcherConfig{Members: members(t, 4)})
	f.Needs(1)
	f.Linked(stranger)

	for _, id := range []message.ReplicaID{stranger, 11} {
		f.Stable(id, 10*interval)
		f.Hear(id, &message.Holds{First: 8 * interval, Snapshots: []message.SnapshotCert{stateAt(8).Cert}})
	}

	require.Zero(t, f.Output(clock.At(1)))
}

// A member that is being linked may send a request before its link is reported.
func TestEarlyRequestIsAnswered(t *testing.T) {
	j := confirming(t)
	j.Unlinked(11)

	j.Take(11, &message.FetchState{Seq: interval}, j.now)
	j.Linked(11)

	require.NotNil(t, j.Output(j.now).Answer)
}

// The server queues eight different requests of a member, and none of a stranger.
func TestServerQueueIsBounded(t *testing.T) {
	s := transfer.NewServer(members(t, 4), 0)

	for part := range uint32(20) {
		s.Asked(11, &message.FetchState{Part: part / 2})
		s.Asked(stranger, &message.FetchState{Part: part})
	}
	s.Unlinked(stranger)

	for part := range uint32(8) {
		next, _, _ := s.Next(clock.At(1))
		require.Equal(t, transfer.Ask{To: 11, FetchState: message.FetchState{Part: part}}, next)
	}
	_, _, more := s.Next(clock.At(1))
	require.False(t, more)
}

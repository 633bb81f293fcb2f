package session_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

func (w *fixture) reserve(member int, client message.PublicKey) session.Verdict {
	period, _ := w.Period()
	return w.verdict(new(message.Reservation(memberKey(member), client, period)))
}

// fullTable returns a table that refuses openings, and in which each of four members has a share of one session.
func fullTable(t *testing.T) *fixture {
	w := atLevel(t, 2)
	for i := range 3 {
		w.open(key(50+i), 1)
	}
	return w
}

// A member that uses up its share takes nothing from the others (spec X13).
func TestEachMemberHasItsShare(t *testing.T) {
	w := fullTable(t)
	require.Equal(t, session.Noted, w.reserve(3, bob))
	require.Equal(t, session.Full, w.reserve(3, carol))
	require.Equal(t, session.Full, w.verdict(opening(alice, 1)))

	require.Equal(t, session.Noted, w.reserve(0, alice))

	w.execute(alice, w.open(alice, 1), 1, 1, "")
	require.Equal(t, session.Full, w.reserve(0, carol), "the opening stays in the share")
}

func TestRefusedReservations(t *testing.T) {
	w := fullTable(t)
	w.endPeriod()
	for name, r := range map[string]message.Request{
		"by a client":         message.Reservation(bob, alice, 2),
		"for a member":        message.Reservation(memberKey(0), memberKey(1), 2),
		"for a live session":  message.Reservation(memberKey(0), key(50), 2),
		"for an ended period": message.Reservation(memberKey(0), alice, 1),
		"without a key":       {Type: message.RequestReserve, Client: memberKey(0), Number: 2, Awaited: 2},
	} {
		require.Equal(t, session.Refused, w.verdict(&r), name)
	}
	require.Equal(t, session.Refused, atLevel(t, 1).reserve(0, alice))
}

// Openings and reservations evict only idle sessions of their own part, so neither part grows (spec X13).
func TestPartsEvictSeparately(t *testing.T) {
	w := atLevel(t, 2)
	w.reserve(0, alice)
	busy := w.open(alice, 1)
	for round := range 4 {
		for i := range 3 {
			require.Equal(t, session.Noted, w.reserve(1+i, key(10+3*round+i)))
			w.open(key(50+3*round+i), 1)
		}
		require.Equal(t, 3+4, w.Len())
		require.Zero(t, w.Vacancies())
		w.endPeriod()
		w.execute(alice, busy, uint64(round+1), 1, "")
		w.endPeriod()
		require.Equal(t, session.Full, w.reserve(0, bob))
	}
}

// Snapshots and checkpoints cover whose share a session is in (spec X13, C1).
func TestReservationsAreReplicated(t *testing.T) {
	w, other := fullTable(t), fullTable(t)
	w.reserve(0, alice)
	other.reserve(1, alice)
	require.NotEqual(t, w.Digest(), other.Digest())

	restored, err := session.Restore(w.Config(), w.AppendSnapshot(nil))

	require.NoError(t, err)
	requireEqualTables(t, w.Table, restored)
	w.Table = restored
	require.Equal(t, session.Full, w.reserve(0, bob))
	w.open(alice, 1)
}

// A member lets each of its sessions become idle before it reserves the next, and then uses them all again. It still
// has only its share (spec X13).
func TestWokenSessionsStayWithinTheShare(t *testing.T) {
	w := atLevel(t, 2)
	for i := range 4 {
		require.Equal(t, session.Noted, w.reserve(3, key(10+i)))
		w.endPeriod()
		w.endPeriod()
	}
	for i := range 3 {
		w.open(key(50+i), 1)
	}
	for i := range 4 {
		w.verdict(opening(key(10+i), 1))
	}

	for member := range 3 {
		require.Equal(t, session.Noted, w.reserve(member, key(20+member)))
	}
}

// The session that a removed member has reserved takes up its successor's share until it is idle (spec X13, G12).
func TestShareOfARemovedMember(t *testing.T) {
	w := newChangingTable(t, 2)
	for member := range 4 {
		w.block(message.Reservation(memberKey(3-member), key(10+member), 1))
	}
	w.block(w.change(1, 1, 1, -1, 1))
	w.finish()
	w.Table = w.Clone()
	require.Equal(t, session.Full, w.reserve(4, alice))

	w.endPeriod()
	w.endPeriod()

	require.Equal(t, session.Noted, w.reserve(4, alice))
	require.Equal(t, 4, w.Len())
	require.Equal(t, w.Digest(), w.Clone().Digest())
}

// A new session takes the slot of an idle one in its own part or share, even if older ones are elsewhere (spec X13).
func TestEvictionPassesOverOtherParts(t *testing.T) {
	w := atLevel(t, 2)
	w.reserve(1, key(10))
	w.open(key(11), 1)
	w.open(key(12), 1)
	w.open(key(13), 1)
	w.reserve(0, key(14))
	w.endPeriod()
	w.endPeriod()

	require.Equal(t, session.Noted, w.reserve(0, alice))
	w.open(bob, 1)

	for i, live := range []bool{true, false, true, true, false} {
		require.Equal(t, live, w.Admissible(operation(key(10+i), id(message.Seq(1+i), 0), 1, 1)), "session %d", i)
	}
}

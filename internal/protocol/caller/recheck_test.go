package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// rechecking returns a bench whose operation went unanswered until the opening was sent again, and a function with
// which a member answers that opening.
func rechecking(t *testing.T) (*bench, *Call, func(member int, code message.ReplyCode, id message.SessionID)) {
	b, x := opened(t, config(1, 1, 1, 1))
	var opening *message.Request
	for opening == nil {
		require.Less(t, x.tries, unansweredTries)
		b.now = b.next()
		opening = b.Output(b.now).Recheck
	}
	require.Equal(t, message.RequestOpen, opening.Type)
	return b, x, func(member int, code message.ReplyCode, id message.SessionID) {
		b.answer(member, message.Reply{Request: opening.Digest(cluster), Code: code, Session: id})
	}
}

// Up to f Byzantine replicas cannot end a session, whatever they reply and however often (spec X2).
func TestRecheckNeedsWeakQuorum(t *testing.T) {
	b, x, says := rechecking(t)
	for range 3 {
		says(3, message.ReplyOK, message.SessionID{Seq: 1})
		says(3, message.ReplyRefused, message.SessionID{})
		says(0, message.ReplyOK, session1())
		says(1, message.ReplyBusy, message.SessionID{})
	}
	require.Equal(t, session1(), b.session.id)
	require.False(t, isSettled(x))
	says(2, message.ReplyRefused, message.SessionID{})
	require.False(t, b.session.live())
	require.Equal(t, session1(), b.Output(b.now).Disowned)
}

// Only the id of a newly opened session decides about the calls of the one that the replicas did not recognize.
func TestCallsOfDisownedSession(t *testing.T) {
	below, above := message.SessionID{Seq: 1, Pos: 1}, message.SessionID{Seq: 2}
	disowned := func() (*bench, *Call) {
		b, x, says := rechecking(t)
		b.pass(sessionShort)
		says(0, message.ReplyOK, message.SessionID{Seq: 1})
		says(1, message.ReplyOK, message.SessionID{Seq: 1})
		require.False(t, isSettled(x))
		return b, x
	}

	b, x := disowned()
	b.openSession(below)
	require.ErrorIs(t, x.err, ErrSessionExpired)
	next := b.submitted("next")
	b.turn()
	require.Greater(t, next.req.Awaited, x.req.Number, "a replayed request must not pass for a new one")

	b, x = disowned()
	b.openSession(above)
	require.False(t, isSettled(x), "the cluster can still tell its outcome")

	b, x = disowned()
	b.turn()
	b.onOpening(b.opener.call, &message.Reply{Session: session1()}, b.now)
	require.False(t, b.session.live(), "a session with the same id would withdraw the call")
	b.openSession(above)
	require.False(t, isSettled(x))
}

// After a restore the view is lower than before. The client follows it once f+1 members report it on new links.
func TestLowerViewOnNewLinks(t *testing.T) {
	b, _ := opened(t, unauthenticated(1, 1, 1, 1))
	for member := range 4 {
		b.noteView(member, 6, b.now)
	}
	for member := range 4 {
		require.False(t, b.noteView(member, 1, b.now), "on the same link")
	}
	for member, want := range []int{2, 2, 1, 1} {
		b.LinkUp(member, b.now)
		b.noteView(member, 1, b.now)
		require.Equal(t, want, b.route.best)
	}
}

// Calls of a disowned session are never answered, so they must not keep the next opening from being sent again.
func TestOpeningPassesUnansweredCalls(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	for range 4 * broadcastMax {
		b.submitted("op")
	}
	b.turn()
	for range 200 {
		b.now = b.next()
		b.turn()
	}
	b.opener.needed = true
	b.expire(session1(), b.now)
	b.turn()
	opening := b.opener.call
	b.answer(opening.target, coded(opening, message.ReplyBusy))
	require.Same(t, opening, b.deferred.front)
	for opening.tries == 1 {
		b.now = b.next()
		b.turn()
	}
	require.True(t, opening.broadcast)
}

// While the opening is repeated, both its answers and the replies to operations count.
func TestRepliesBesideARecheck(t *testing.T) {
	b, x, _ := rechecking(t)
	refusal := message.Reply{Request: b.session.recheck.digest, Code: message.ReplyRefused}

	for member := range 2 {
		b.hear(member, done(x, "result"))
	}
	require.True(t, x.Ended())

	for member := range 2 {
		b.hear(member, refusal)
	}
	require.False(t, b.session.live())
}

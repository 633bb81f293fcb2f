package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func (b *bench) execute(x *Call) {
	reply := done(x, "result")
	b.answer(0, reply)
	b.answer(1, reply)
	require.True(b.t, isSettled(x))
}

// An operation that is sent in an evicted session has an unknown outcome. So an idle client first repeats its opening,
// and continues in whichever session the answers name (spec X11).
func TestIdleSessionIsCheckedBeforeItIsUsed(t *testing.T) {
	for _, c := range []struct {
		answer           message.SessionID
		number, sessions uint64
	}{{session1(), 2, 1}, {message.SessionID{Seq: 9}, 1, 2}} {
		b, first := opened(t, config(1, 1, 1, 1))
		opening := b.session.recheck.opening
		b.execute(first)
		b.pass(sessionIdle)
		sent, _ := b.turn()
		require.Empty(t, sent, "an idle client sends nothing")

		x := b.submitted("op")
		sent, _ = b.turn()
		require.Equal(t, []*Call{b.opener.call}, sent)
		require.Equal(t, opening.Number, sent[0].req.Number)
		require.Equal(t, Everyone, sent[0].target)

		b.pass(10 * sessionIdle) // even a session that was opened slowly is used
		b.openSession(c.answer)
		sent, _ = b.turn()
		require.Equal(t, []*Call{x}, sent)
		require.Equal(t, c.number, x.req.Number)
		require.Equal(t, c.sessions, b.stats.Sessions)
	}
}

// Another process with the same key may have replaced the idle session.
func TestRefusedRepeatIsFollowedByANewOpening(t *testing.T) {
	b, first := opened(t, config(1, 1, 1, 1))
	b.execute(first)
	b.pass(sessionIdle)
	b.submitted("op")
	b.turn()
	refusal := done(b.opener.call, "")
	refusal.Code = message.ReplyRefused

	b.answer(0, refusal)
	b.answer(1, refusal)
	b.turn()

	require.Greater(t, b.opener.call.req.Number, refusal.Number)
}

func TestSessionInUseIsKept(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	for range 5 {
		b.execute(x)
		b.pass(sessionIdle - clock.Second)
		x = b.submitted("op")
		b.turn()
		require.Equal(t, session1(), x.req.Session)
	}

	// A primary that delays one operation must not make the client end that operation's session.
	b.pass(10 * sessionIdle)
	b.submitted("beside the delayed one")
	b.stage(b.now, 1)
	require.Equal(t, session1(), b.session.id)
}

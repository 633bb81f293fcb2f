package caller

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// After each refusal the nonce grows exponentially, so it passes any clock's value within a few dozen openings.
func TestRefusedNonce(t *testing.T) {
	const tooHigh = 1 << 62
	cfg := config(1, 1, 1, 1)
	cfg.Nonce = func() uint64 { return 1_700_000_000_000_000_000 }
	b := newBench(t, cfg)
	x := b.submitted("op")
	for tries := 0; ; tries++ {
		require.Less(t, tries, 40)
		first, _ := b.turn()
		o := b.opener.call
		require.Equal(t, []*Call{o}, first)
		require.Equal(t, tries == 0, o.req.Number == cfg.Nonce())
		if o.req.Number > tooHigh {
			break
		}
		for i := range 2 {
			b.answer(i, coded(o, message.ReplyRefused))
		}
	}
	require.Less(t, b.opener.nonces.last, uint64(tooHigh*2))
	b.openSession(session1())
	first, _ := b.turn()
	require.Equal(t, []*Call{x}, first)
	require.Zero(t, b.opener.nonces.step)
}

// Nonces saturate at the maximum.
func TestNonceDoesNotWrap(t *testing.T) {
	o := Nonces{last: 1<<64 - 2}
	require.Equal(t, uint64(1<<64-1), o.Next(0))
	o.Refused()
	require.Equal(t, uint64(1<<64-1), o.Next(0))
}

// Nonces keep rising if the clock stops or goes back.
func TestNoncesRise(t *testing.T) {
	o := opener{}
	last := uint64(0)
	for _, floor := range []uint64{100, 100, 50, 101, 0, 200} {
		x := o.open(message.PublicKey{}, floor)
		require.Greater(t, x.req.Number, last)
		require.GreaterOrEqual(t, x.req.Number, floor)
		last = x.req.Number
	}
}

// When a session ends, an operation that was never sent moves to the next session. One that was sent is retransmitted
// and settled by its own replies.
func TestExpiredSession(t *testing.T) {
	cfg := config(1, 1, 1, 1)
	b, first := opened(t, cfg)
	executed, unsent, waiting := b.submitted("executed"), b.submitted("unsent"), b.submitted("staged")
	b.pass(sessionShort)
	list := b.stage(b.now, 3)
	require.Equal(t, []*Call{executed, unsent, waiting}, list)
	for _, x := range list[:2] {
		b.launch(x, x.req.Digest(cluster), nil, b.now)
		b.markSent([]*Call{x})
	}
	b.markUnsent([]*Call{unsent})

	for i := range 2 {
		b.answer(i, coded(first, message.ReplyExpired))
	}
	var unknown *UnknownError
	require.ErrorAs(t, first.err, &unknown)
	require.ErrorIs(t, first.err, ErrSessionExpired)
	require.Equal(t, session1(), first.req.Session)
	require.EqualValues(t, 1, first.req.Number)

	require.False(t, b.launch(waiting, waiting.req.Digest(cluster), nil, b.now), "staged for a session that has ended")
	require.Equal(t, 2, b.queue.len)
	require.Equal(t, 1, b.numbered)
	fresh, again := b.turn()
	require.Equal(t, []*Call{executed}, again, "asked for at once")
	require.Equal(t, []*Call{b.opener.call}, fresh)
	require.Greater(t, b.opener.call.req.Number, uint64(1), "the nonce of the first one")
	for i := range 2 {
		b.answer(2+i, done(executed, "result"))
	}
	require.Equal(t, "result", string(executed.results[0]))

	second := message.SessionID{Seq: 9, Pos: 1}
	b.openSession(second)
	fresh, _ = b.turn()
	require.ElementsMatch(t, []*Call{unsent, waiting}, fresh)
	for _, x := range fresh {
		require.Equal(t, second, x.req.Session)
	}
}

// The calls of an ended session count against the window, and their expiry does not end the next session.
func TestOldSession(t *testing.T) {
	cfg := config(1, 1, 1, 1)
	cfg.Window = 3
	b, first := opened(t, cfg)
	left := []*Call{b.submitted("a"), b.submitted("b")}
	b.turn()
	b.pass(sessionShort)
	for i := range 2 {
		b.answer(i, coded(first, message.ReplyExpired))
	}
	for range 5 {
		b.submitted("later")
	}
	second := message.SessionID{Seq: 9}
	b.openSession(second)
	fresh, _ := b.turn()
	require.Len(t, fresh, 1)
	for i := range 2 {
		b.answer(i, coded(left[0], message.ReplyExpired))
		b.answer(i, done(left[1], "result"))
	}
	require.ErrorIs(t, left[0].err, ErrSessionExpired)
	require.NoError(t, left[1].err)
	require.Equal(t, second, b.session.id)
	fresh, _ = b.turn()
	require.Len(t, fresh, 2)
}

// An operation that was requeued for the next session can be canceled like any queued one.
func TestCancelRequeued(t *testing.T) {
	b, first := opened(t, config(1, 1, 1, 1))
	x := b.submitted("staged")
	require.Equal(t, []*Call{x}, b.stage(b.now, 1))
	for i := range 2 {
		b.answer(i, coded(first, message.ReplyExpired))
	}
	require.False(t, b.launch(x, x.req.Digest(cluster), nil, b.now))
	late := errors.New("late")
	_, err := b.Cancel(x.ops[0], late)
	require.Equal(t, late, err)
	require.True(t, isSettled(x))
	require.Zero(t, b.queue.len)
}

// If sessions end right after they are opened, the client backs off.
func TestShortSessions(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	wait := func() (d clock.Duration) {
		for i := range 2 {
			b.answer(i, coded(x, message.ReplyExpired))
		}
		x = b.submitted("next")
		start := b.now
		for b.due(b.now); !b.ready(b.now); b.due(b.now) {
			require.True(t, b.next().After(b.now))
			b.now = b.next()
		}
		b.openSession(message.SessionID{Seq: b.session.id.Seq + message.Seq(b.now.Nanos()), Pos: 1})
		b.turn()
		return b.now.Sub(start)
	}
	require.Equal(t, RetryMin, wait())
	require.Equal(t, 2*RetryMin, wait())
	require.Equal(t, 4*RetryMin, wait())
	b.pass(sessionShort)
	require.Zero(t, wait())
	require.Equal(t, RetryMin, wait())
}

// A number outside the awaited range has no value, although it shares its slot with one inside.
func TestNumbersOutsideTheWindow(t *testing.T) {
	n := NewNumbers[string](3, 2)
	n.Issue("three")
	n.Issue("four")

	for number, want := range []string{3: "three", 4: "four", 6: ""} {
		require.Equal(t, want, n.At(uint64(number)), number)
	}
}

// Only a successful reply that names a session opens one. After any other, the client pauses and tries again (spec X1).
func TestOpeningThatFails(t *testing.T) {
	for name, r := range map[string]message.Reply{
		"no session": {},
		"full":       {Code: message.ReplyFull, Session: session1()},
		"rejected":   {Code: message.ReplyRejected},
	} {
		b := newBench(t, config(1, 1, 1, 1))
		b.submitted("op")
		r.Request = b.launched()[0].digest

		b.agree(r)
		require.Empty(t, b.launched(), name)

		b.pass(b.cfg.RetryMax)
		b.openSession(session1())
	}
}

// A call of an ended session does not release its number in the next one, and neither does a gap stop the expiry.
func TestNumbersBelongToTheirSession(t *testing.T) {
	b, old := opened(t, config(1, 1, 1, 1))
	b.submitted("gap")
	b.submitted("expired")
	later := b.launched()
	b.pass(sessionShort)
	b.agree(done(later[0], ""))
	b.agree(coded(later[1], message.ReplyExpired))
	x := b.submitted("new")
	b.openSession(message.SessionID{Seq: 9})
	b.turn()
	require.Equal(t, old.req.Number, x.req.Number)

	b.agree(done(old, "old"))
	b.agree(done(x, "new"))

	require.Equal(t, []string{"old"}, outcomesOf(old))
	require.Equal(t, []string{"new"}, outcomesOf(x))
}

package caller

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The window begins at the lowest unsettled number, so an answer to a higher number does not move it.
func TestWindow(t *testing.T) {
	cfg := config(1, 1, 1, 1)
	cfg.Window = 4
	b, base := opened(t, cfg)
	for i := range 9 {
		b.submitted(fmt.Sprint(i))
	}
	first, _ := b.turn()
	require.Len(t, first, 3)
	for i := range 2 {
		b.answer(i, done(first[0], ""))
		b.answer(i, done(first[2], ""))
	}
	first2, _ := b.turn()
	require.Empty(t, first2)
	for i := range 2 {
		b.answer(i, done(base, ""))
	}
	first2, _ = b.turn()
	require.Len(t, first2, 2, "numbers 5 and 6: number 3 is the base")
	require.EqualValues(t, 3, first2[1].req.Awaited)
	require.EqualValues(t, 6, first2[1].req.Number)
}

// An operation that could not be signed, or was canceled before it was, releases its number.
func TestNotLaunched(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	unsigned, cancelled := b.submitted("a"), b.submitted("b")
	require.Len(t, b.stage(b.now, 8), 2)
	broken, late := errors.New("signer out of reach"), errors.New("late")
	_, err := b.Cancel(cancelled.ops[0], late)
	require.Equal(t, late, err)
	require.False(t, b.launch(unsigned, message.Digest{}, broken, b.now))
	require.False(t, b.launch(cancelled, message.Digest{1}, nil, b.now))
	require.Equal(t, broken, unsigned.err)
	require.Equal(t, 1, b.numbered)
	for i := range 2 {
		b.answer(i, done(x, ""))
	}
	require.EqualValues(t, 4, b.session.Base)
	last := b.submitted("c")
	b.turn()
	require.EqualValues(t, 4, last.req.Awaited)
	require.EqualValues(t, 4, last.req.Number)
}

// The timeout starts from the measured latency and doubles with each retransmission (RFC 6298).
func TestRetryTimeout(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	var pauses []clock.Duration
	for range 8 {
		start := b.now
		require.False(t, b.next().IsZero())
		b.now = b.next()
		_, again := b.turn()
		require.Equal(t, []*Call{x}, again)
		pauses = append(pauses, b.now.Sub(start))
	}
	ms := clock.Millisecond
	require.Equal(t, []clock.Duration{250 * ms, 500 * ms, 1000 * ms, 2000 * ms, 4000 * ms, 5000 * ms, 5000 * ms, 5000 * ms}, pauses)
	b.flow.sample(200 * ms)
	require.Equal(t, 600*ms, b.retryTimeout(1))
	for range 100 {
		b.flow.sample(300 * ms)
	}
	require.InDelta(t, 300*ms, b.retryTimeout(1), float64(5*ms), "it does not vary")
	b.flow.srtt = 20 * clock.Second
	require.Equal(t, 5000*ms, b.retryTimeout(1))
}

// A lone operation gets a bounded allowance for a latency that varies (spec X2).
func TestLoneOperationWaitsLonger(t *testing.T) {
	const ms = clock.Millisecond
	b, _ := opened(t, config(1, 1, 1, 1))
	for deviation, want := range map[clock.Duration]clock.Duration{0: 300 * ms, 40 * ms: 620 * ms, 100 * ms: 950 * ms} {
		b.flow.srtt, b.flow.rttvar = 300*ms, deviation
		require.Equal(t, want, b.initialTimeout())
	}
	b.submitted("second")
	b.turn()
	require.Equal(t, b.flow.rto(), b.initialTimeout())
}

// A client starts while its first targets are silent. Each gets only the shortest timeout, although the first answer
// took long. A target that is merely distant gets the time that it needs.
func TestFirstTargetsAreSilent(t *testing.T) {
	for _, silent := range []bool{true, false} {
		b := newBench(t, config(1, 1, 1, 1, 1, 1, 1))
		b.submitted("first")
		b.turn()
		b.pass(RetryMin)
		b.turn()
		b.pass(RetryMin)
		opening := done(b.opener.call, "")
		opening.Session = session1()
		for i := range 3 {
			b.answer(2+i, opening)
		}
		first, _ := b.turn()
		if !silent {
			require.Zero(t, first[0].target)
			b.answer(0, opening)
		}
		b.pass(RetryMin)
		_, again := b.turn()
		require.Equal(t, silent, len(again) > 0)
	}
}

// Hurry retransmits an operation, at a limited rate.
func TestHurry(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	for range 6 {
		b.now = b.next()
		b.turn()
	}
	for range 3 {
		b.Hurry(x.ops[0], b.now)
		require.False(t, b.Pending(b.now), "it was sent just now")
		b.pass(RetryMin)
		b.Hurry(x.ops[0], b.now)
		_, again := b.turn()
		require.Equal(t, []*Call{x}, again)
	}
}

// An operation that is never answered stops counting against the flow limit, and finally gives up its number.
func TestUnansweredOperationBlocksNothing(t *testing.T) {
	cfg := config(1, 1, 1, 1)
	cfg.Window = 8
	b, x := opened(t, cfg)
	answered := 0
	for start := b.now; answered < 20; {
		y := b.submitted("op")
		for y.state != outstanding {
			b.now = b.next()
			b.turn()
			if b.opener.call != nil { // the session has been idle while its window was blocked
				b.openSession(message.SessionID{Seq: 9})
				b.turn()
			}
			require.Less(t, b.now.Sub(start), 60*clock.Second)
		}
		b.answered(y)
		require.NoError(t, y.err)
		answered++
		require.Equal(t, answered >= 8, isSettled(x), "after %d", answered)
	}
	var unknown *UnknownError
	require.ErrorAs(t, x.err, &unknown)
	require.ErrorIs(t, x.err, ErrUnanswered)
	require.Zero(t, b.flow.inFlight)
}

// The size of the requests alone stretches a timeout only up to a bound.
func TestStretchedTimeoutIsBounded(t *testing.T) {
	require.Equal(t, stretchedMax, loaded(t, 4).retryTimeout(20))
}

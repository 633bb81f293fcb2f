package caller

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// After busy replies the limit drops to the number of accepted requests. It then grows by twice as much in each round.
func TestFlowLimit(t *testing.T) {
	f := newFlow(1024)
	f.inFlight = 100
	f.refused()
	require.Equal(t, 100, f.limit)
	var grown []int
	for range 12 {
		for range f.limit {
			f.answered()
		}
		grown = append(grown, f.limit)
	}
	require.Equal(t, []int{101, 103, 107, 115, 131, 163, 227, 355, 611, 1024, 1024, 1024}, grown)
	f.inFlight = 0
	f.refused()
	require.Equal(t, 1, f.limit, "and never none")
}

// working returns a bench with n operations in flight.
func working(t *testing.T, n int) (*bench, []*Call) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.usualBytes = n * x.weight()
	calls := []*Call{x}
	for i := range n - 1 {
		calls = append(calls, b.submitted(fmt.Sprint(i)))
	}
	b.turn()
	return b, calls
}

func (b *bench) answered(x *Call) {
	for i := range 2 {
		b.answer(i, done(x, ""))
	}
}

// While the target gets calls answered in order, none times out, even if each takes longer than the timeout. That is
// bounded, because the target may be slow on purpose (spec X2).
func TestAnswersExtendLaterTimeouts(t *testing.T) {
	const pace = 150 * clock.Millisecond
	b, calls := working(t, 60)
	b.cfg.stretches = false

	var waited clock.Duration
	for _, x := range calls {
		b.pass(pace)
		waited += pace
		b.answered(x)
		if _, again := b.turn(); len(again) > 0 {
			break
		}
	}

	require.GreaterOrEqual(t, waited, progressFactor*RetryMin)
	require.LessOrEqual(t, waited, RetryMax+pace)
}

// A call times out if later calls to the same target have been answered.
func TestOvertakenCallTimesOut(t *testing.T) {
	b, calls := working(t, 5)
	b.pass(150 * clock.Millisecond)
	b.answered(calls[0])
	b.answered(calls[2])

	b.pass(110 * clock.Millisecond)
	_, again := b.turn()

	require.True(t, slices.Equal(calls[1:2], again))
	require.True(t, calls[1].broadcast)
}

// When many calls time out, a few are broadcast and the oldest is withheld. The target stays if it answers the withheld
// call, and is replaced if it does not (spec X2).
func TestWithheldCallTestsTheTarget(t *testing.T) {
	for _, slow := range []bool{true, false} {
		b, calls := working(t, 40)
		b.pass(300 * clock.Millisecond)

		_, again := b.turn()
		require.True(t, slices.Equal(calls[1:1+broadcastMax], again))

		if slow {
			b.answered(calls[0])
		}
		b.answered(calls[1])
		require.Equal(t, slow, b.route.best == 0)
	}
}

// After a busy reply a request waits until another is answered, and is then sent before new ones.
func TestBusyRequestIsDeferred(t *testing.T) {
	b, calls := working(t, 10)
	for _, x := range calls[6:] {
		b.answer(0, coded(x, message.ReplyBusy))
	}
	require.Equal(t, 6, b.flow.limit)
	fresh := b.submitted("new")
	first, again := b.turn()
	require.Empty(t, first)
	require.Empty(t, again)
	b.answered(calls[0])
	first, again = b.turn()
	require.Empty(t, first)
	require.Equal(t, calls[6:7], again)
	require.False(t, again[0].broadcast)
	for _, x := range calls[1:] {
		if first, _ = b.turn(); len(first) > 0 {
			require.Zero(t, b.deferred.len)
		}
		b.pass(clock.Millisecond)
		b.answered(x)
	}
	b.turn()
	require.Equal(t, outstanding, fresh.state)
	require.EqualValues(t, 4, b.stats.Busy)
}

// Busy replies are counted per target. A primary that is busy once is not penalized for the busy replies of an earlier,
// faulty target.
func TestBusyRepliesCountPerTarget(t *testing.T) {
	b, calls := working(t, 1)
	turnedAway := func(members ...int) {
		for _, member := range members {
			b.answer(member, coded(calls[0], message.ReplyBusy))
			b.pass(2 * RetryMax)
			_, again := b.turn()
			require.Equal(t, calls, again)
		}
	}
	turnedAway(0, 0)
	b.route.choose(1, b.now)
	turnedAway(0, 1)
	require.False(t, calls[0].broadcast)
}

// A silent target is replaced in the first round of timeouts, whether its calls time out one by one or together.
func TestSilentTargetIsLeft(t *testing.T) {
	for _, apart := range []clock.Duration{0, 50 * clock.Millisecond} {
		b, _ := working(t, 1)
		b.pass(apart)
		second := b.submitted("second")
		b.turn()

		for !second.broadcast {
			b.now = b.next()
			b.turn()
		}
		b.answered(second)

		require.NotZero(t, b.route.best)
	}
}

// If the last call in flight ends while another is deferred, the driver must still be woken.
func TestDeferredCallKeepsTheTimer(t *testing.T) {
	b, calls := working(t, 2)
	b.answer(0, coded(calls[0], message.ReplyBusy))
	b.turn()
	b.answered(calls[1])
	require.Equal(t, 1, b.deferred.len)
	require.False(t, b.next().IsZero())
}

// Under overload, a client that sends through a backup heeds the primary's backpressure. Otherwise it does not, because
// a faulty primary could use that to close a route that works.
func TestOverloadedPrimaryBecomesTheTarget(t *testing.T) {
	for latency, target := range map[clock.Duration]int{100 * clock.Millisecond: 2, 2 * clock.Second: 0} {
		b, _ := working(t, 1)
		b.window.latency = latency
		b.route.choose(2, b.now)
		x := b.submitted("through the backup")
		b.turn()

		b.answer(0, coded(x, message.ReplyBusy))

		require.Equal(t, target, b.route.best)
		require.Equal(t, target == 0, b.deferred.len == 1)
	}
}

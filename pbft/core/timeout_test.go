package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func second(n int) clock.Instant { return clock.At(int64(n) * int64(clock.Second)) }

// Spec T2, T3: the timeout is 4*Q plus twice the sync time, at least the floor. It doubles with each step of the
// backoff, up to the cap.
func TestTimeoutIsClamped(t *testing.T) {
	x := timing{floor: clock.Second, cap: 20 * clock.Second}
	require.Equal(t, clock.Second, x.timeout(), "round trips are not known")
	x.quorumRTT, x.syncCost = clock.Second, clock.Second/2
	require.Equal(t, 5*clock.Second, x.timeout())
	require.Equal(t, 2*clock.Second, x.repeatInterval())
	x.backoff = 1
	require.Equal(t, 10*clock.Second, x.timeout())
	x.backoff = 60
	require.Equal(t, 20*clock.Second, x.timeout())
}

// Spec T3: the backoff decreases by one after 10 s in which it has not grown and no obligation was slow.
func TestBackoffFallsAfterACalmPeriod(t *testing.T) {
	x := timing{floor: clock.Second, cap: 60 * clock.Second, backoffMax: 6}
	x.raiseBackoff(second(1))
	x.raiseBackoff(second(2))

	x.lowerBackoff(second(11))
	require.Equal(t, 2, x.backoff, "less than 10 s have passed")
	x.lowerBackoff(second(12))
	require.Equal(t, 1, x.backoff)
	x.since = second(21)
	x.lowerBackoff(second(22))
	require.Equal(t, 1, x.backoff, "an obligation is the oldest for a second, and a quarter of the unit is less")
}

// Spec T2: a running timer becomes shorter when the timeout decreases, and never longer.
func TestRunningTimersBecomeShorter(t *testing.T) {
	x := timing{floor: clock.Second, cap: 60 * clock.Second, quorumRTT: 5 * clock.Second}
	x.progress = x.start(second(1))
	require.Equal(t, second(21), x.progress)
	x.quorumRTT = 10 * clock.Second
	x.shorten(second(2))
	require.Equal(t, second(21), x.progress)
	x.quorumRTT = clock.Second
	x.shorten(second(2))
	require.Equal(t, second(5), x.progress)
	require.Zero(t, x.newView, "a timer that is off stays off")
}

// Spec N7: members count as distant if both the last COMMIT and the round trips took more than 10 ms.
func TestDistanceFollowsPrepares(t *testing.T) {
	var tm timing
	tm.onPrepared(second(1).Add(11*clock.Millisecond), second(1), 11*clock.Millisecond)
	require.True(t, tm.distant)
	tm.onPrepared(second(1).Add(clock.Second), second(1), 10*clock.Millisecond)
	require.False(t, tm.distant, "near members under load")
	tm.onPrepared(second(2).Add(10*clock.Millisecond), second(2), 11*clock.Millisecond)
	require.False(t, tm.distant)
	tm.onPrepared(second(3), clock.Instant{}, 11*clock.Millisecond)
	require.False(t, tm.distant, "a block that was not accepted here says nothing")
}

// Spec T3: a period lowers the backoff only if at most one in a hundred of its decisions was slow.
func TestSlowDecisionsKeepTheBackoff(t *testing.T) {
	for blocks, want := range map[message.Seq]int{99: 1, 100: 0} {
		x := timing{floor: clock.Second, cap: 60 * clock.Second, backoff: 1, since: second(1), calm: calmPeriod{from: second(1)}}
		x.onDecided(second(2), 1, blocks)
		x.since = clock.Instant{}

		x.lowerBackoff(second(11))

		require.Equal(t, want, x.backoff, "%d blocks", blocks)
	}
}

// Spec S3: the interval is twice the average wait for large blocks, up to half of the floor. Small blocks, and those
// that nobody waited for, take it back to its minimum.
func TestRepeatIntervalFollowsLargeBlocks(t *testing.T) {
	x := timing{floor: 800 * msec, cap: 20 * clock.Second, since: second(1)}
	intervalAfter := func(wait clock.Duration, bytes int) clock.Duration {
		for range 50 {
			x.noteBlockTime(second(1).Add(wait), bytes, false)
		}
		return x.repeatInterval().Round(msec)
	}

	require.Equal(t, 300*msec, intervalAfter(150*msec, largeBytes))
	require.Equal(t, 400*msec, intervalAfter(700*msec, largeBytes))
	require.Equal(t, 100*msec, intervalAfter(700*msec, largeBytes-1))

	x.since = clock.Instant{}
	require.Equal(t, 100*msec, intervalAfter(700*msec, largeBytes))
}

// Spec S3: while blocks are in flight, the wait counts from the last decision, before the next body has arrived.
func TestBlockTimeIncludesTheTransfer(t *testing.T) {
	x := timing{floor: 60 * clock.Second}
	x.noteBlockTime(second(1), largeBytes, true)
	x.since = second(5)

	x.noteBlockTime(second(5), largeBytes, false)

	require.Equal(t, clock.Second, x.blockTime, "a quarter of the first sample")
}

// Spec T3: the backoff of a replica that has been away still grows if its views take longer than the floor.
func TestReturningReplicaStillBacksOff(t *testing.T) {
	c := rated(t, 4, 3)
	c.mode.away = true
	c.leave(1, nil)
	c.leave(2, nil)
	c.leave(3, nil)
	require.Zero(t, c.timing.backoff, "queued messages end several views at once")
	c.now = c.now.Add(c.timing.floor)

	c.leave(4, nil)
	c.leave(5, nil)
	c.leave(6, nil)

	require.Equal(t, 1, c.timing.backoff)
}

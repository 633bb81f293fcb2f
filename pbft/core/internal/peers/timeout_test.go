package peers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
)

// Spec T2, T3: the timeout is 4*Q plus twice the sync time, at least the floor. It doubles with each step of the
// backoff, up to the cap.
func TestTimeoutIsClamped(t *testing.T) {
	x := Table{Env: &part.Env{Floor: clock.Second, Cap: 20 * clock.Second}}
	require.Equal(t, clock.Second, x.Timeout(), "round trips are not known")
	x.quorumRTT, x.syncCost = clock.Second, clock.Second/2
	require.Equal(t, 5*clock.Second, x.Timeout())
	require.Equal(t, 2*clock.Second, x.RepeatInterval())
	x.backoff = 1
	require.Equal(t, 10*clock.Second, x.Timeout())
	x.backoff = 60
	require.Equal(t, 20*clock.Second, x.Timeout())
}

// Spec N7: members count as distant if both the last COMMIT and the round trips took more than 10 ms.
func TestDistanceFollowsPrepares(t *testing.T) {
	c := newReplica(t, parttest.Options{N: 4, Self: 3})
	distantAfter := func(accepted clock.Instant, roundTrip clock.Duration) bool {
		c.setLeast(roundTrip)
		c.OnPrepared(accepted)
		return c.distant
	}
	c.Now = second(3)

	require.True(t, distantAfter(c.Now.Add(-11*msec), 11*msec))
	require.False(t, distantAfter(c.Now.Add(-clock.Second), 10*msec), "near members under load")
	require.False(t, distantAfter(c.Now.Add(-10*msec), 11*msec))
	require.False(t, distantAfter(clock.Instant{}, 11*msec), "a block that was not accepted here says nothing")
}

// Spec S3: the interval is twice the average wait for large blocks, up to half of the floor. Small blocks, and those
// that nobody waited for, take it back to its minimum.
func TestRepeatIntervalFollowsLargeBlocks(t *testing.T) {
	c := newReplica(t, parttest.Options{N: 4, Self: 3})
	c.Floor = 800 * msec
	since := second(1)
	intervalAfter := func(wait clock.Duration, bytes int) clock.Duration {
		c.Now = second(1).Add(wait)
		for range 50 {
			c.NoteBlockTime(since, bytes)
		}
		return c.RepeatInterval().Round(msec)
	}

	require.Equal(t, 300*msec, intervalAfter(150*msec, LargeBytes))
	require.Equal(t, 400*msec, intervalAfter(700*msec, LargeBytes))
	require.Equal(t, 100*msec, intervalAfter(700*msec, LargeBytes-1))

	since = clock.Instant{}
	require.Equal(t, 100*msec, intervalAfter(700*msec, LargeBytes))
}

// Spec S3: while blocks are in flight, the wait counts from the last decision, before the next body has arrived.
func TestBlockTimeIncludesTheTransfer(t *testing.T) {
	c := newReplica(t, parttest.Options{N: 4, Self: 3})
	c.Floor = 60 * clock.Second
	inFlight := c.host.Follow(1)
	c.NoteBlockTime(clock.Instant{}, LargeBytes)
	c.Now = second(5)
	c.host.Receive(0, c.host.Cert(inFlight))

	c.NoteBlockTime(second(5), LargeBytes)

	require.Equal(t, clock.Second, c.blockTime, "a quarter of the first sample")
}

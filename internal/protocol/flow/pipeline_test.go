package flow

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// play measures n blocks in a cluster that handles capacity blocks at once, each with a latency of least. Further
// blocks queue. The primary always has something to propose.
func (w *pipeline) play(n int, now clock.Instant, least clock.Duration, capacity message.Seq) clock.Instant {
	for s := message.Seq(n); s > 0; s-- {
		under := min(max(w.depth, 1), 64)
		took := max(least, least*clock.Duration(under)/clock.Duration(capacity))
		w.sample, w.undecided, w.sent = 1, under, now
		now = now.Add(took)
		w.onDecided(now, 1)
	}
	return now
}

// Spec B4: the depth stays at one or two if the latency comes from queueing, and grows if it comes from distance.
func TestWindowFollowsLatency(t *testing.T) {
	w := pipeline{since: clock.At(1)}
	now := w.play(50, clock.At(1), 3*clock.Millisecond, 1)
	require.LessOrEqual(t, w.depth, message.Seq(2))
	require.Equal(t, 3*clock.Millisecond, w.least)

	far := pipeline{since: now}
	far.play(50, now, 60*clock.Millisecond, 64)
	require.GreaterOrEqual(t, far.depth, message.Seq(64))

	some := pipeline{since: now}
	now = some.play(50, now, 3*clock.Millisecond, 8)
	require.InDelta(t, 8, float64(some.depth), 8)

	now = some.play(10_000, now, 9*clock.Millisecond, 8)
	require.Equal(t, 9*clock.Millisecond, some.least, "the network changed, and two periods have passed")
	some.play(10_000, now, 2*clock.Millisecond, 8)
	require.Equal(t, 2*clock.Millisecond, some.least, "measured with one block under way, once in each period")
}

// Spec B4: one block is measured at a time, together with the number of blocks that were undecided when it was
// proposed.
func TestWindowMeasuresOneBlock(t *testing.T) {
	now := clock.At(1e9)
	w := pipeline{since: now}
	w.onProposed(now, 1, 0)
	now = now.Add(clock.Millisecond)
	w.onProposed(now, 2, 0)
	require.Equal(t, message.Seq(1), w.sample)
	w.onDecided(now, 0)
	require.Zero(t, w.depth, "another was decided")
	w.onDecided(now.Add(clock.Millisecond), 2)
	require.Equal(t, 2*clock.Millisecond, w.least)
	require.Equal(t, message.Seq(2), w.depth)
	w.onProposed(now, 5, 2)
	require.Equal(t, message.Seq(3), w.undecided)
}

// Spec B4: the size that justifies a block grows with the number of members, up to the block size.
func TestWindowOfSmallBlocks(t *testing.T) {
	for _, tc := range []struct {
		n, bytes int
		waits    bool
	}{{4, 4*smallBytes - 1, true}, {4, 4 * smallBytes, false}, {31, 31*smallBytes - 1, true}, {31, 31 * smallBytes, false}, {100, 1<<20 - 1, true}, {100, 1 << 20, false}} {
		c := newPrimary()
		c.Members = tc.n
		c.PoolBytes = tc.bytes
		c.Top = 1
		c.pipeline.depth = 1

		require.Equal(t, tc.waits, c.holdBack(c.BlockBytes), "%d members, %d bytes", tc.n, tc.bytes)
	}
}

package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// The primary has 256 KB in flight while it knows nothing of its links, and then what its deliveries allow (spec B4).
func TestBytesInFlightFollowTheRate(t *testing.T) {
	for _, tc := range []struct {
		perKB            clock.Duration
		blocks, requests int
	}{{0, 4, 4}, {6 * msec, 2, 2}, {clock.Microsecond, 3, 40}} {
		c := rated(t, 4, 0)
		if tc.perKB > 0 {
			measuredAt(c, formWhole, tc.perKB)
		}
		submitSized(c, 40)
		c.propose()
		requests, _ := c.undecided()
		require.Equal(t, []int{tc.blocks, tc.requests}, []int{int(c.top), requests}, "%v per KB", tc.perKB)
	}
}

// Blocks are made smaller only if the links, and not WindowBytes, limit the bytes in flight (spec B4).
func TestOnlyNarrowLinksShrinkBlocks(t *testing.T) {
	c := rated(t, 4, 0)
	c.cfg.WindowBytes = 2 << 20
	c.timing.floor = 2048 * msec
	for _, tc := range []struct {
		perKB clock.Duration
		bytes int
	}{{msec, 256 << 10}, {msec / 2, c.cfg.BlockBytes}} {
		measuredAt(c, formWhole, tc.perKB)
		require.Equal(t, tc.bytes, c.blockBytes(formWhole))
	}
}

// The default limits allow the 40 MB that fill wide links between continents (spec P9).
func TestWindowFillsLongLinks(t *testing.T) {
	c := dispersing(t, 0)
	measuredAt(c, formWhole, 4*clock.Microsecond)
	measuredAt(c, formPieces, clock.Microsecond)
	addObligations(c, 1, 640, rateBlock)

	c.propose()

	requests, _ := c.undecided()
	require.Equal(t, 640, requests)
}

// A small block does not wait if it has an overdue request, or if the epoch is ending (spec B4, T9, G5).
func TestSmallBlocksThatDoNotWait(t *testing.T) {
	c := rated(t, 4, 0)
	c.top = 1
	c.pipeline.depth = 1
	x := addOpening(c, 1, true)
	waits := func() bool { return c.holdBack(1, 100, rateBlock, clock.Instant{}) }
	require.True(t, waits())

	c.end = 256
	require.False(t, waits())

	c.end = 0
	c.noteOverdue(1, &x.req)
	require.False(t, waits())
}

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

// Spec B4: the next block waits only while the measured links still carry the pieces of the last one.
func TestWhenABlockWaitsForPieces(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(c *Core)
		waits  bool
	}{
		"pieces in flight": {func(*Core) {}, true},
		"no block":         {func(c *Core) { c.delivery.blocks = nil }, false},
		"a whole block":    {func(c *Core) { c.delivery.blocks[0].form = formWhole }, false},
		"no measurement":   {func(c *Core) { c.delivery.gauges[formPieces] = gauge{} }, false},
		"a second later":   {func(c *Core) { c.now = second(2) }, false},
	} {
		c := dispersing(t, 0)
		c.delivery.gauges[formPieces].note(msec)
		c.delivery.blocks = []sentBlock{{seq: 1, form: formPieces, bytes: rateBlock, at: c.now}}
		addOpening(c, 1, true)
		tc.change(c)

		c.propose()

		require.Equal(t, tc.waits, c.top == 0, name)
	}
}

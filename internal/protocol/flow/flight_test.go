package flow

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// Blocks are made smaller only if the links, and not WindowBytes, limit the bytes in flight (spec B4).
func TestOnlyNarrowLinksShrinkBlocks(t *testing.T) {
	c := newPrimary()
	c.WindowBytes = 2 << 20
	c.FlightTime = 1024 * msec
	for _, tc := range []struct {
		perKB clock.Duration
		bytes int
	}{{msec, 256 << 10}, {msec / 2, c.BlockBytes}} {
		measuredAt(c, Whole, tc.perKB)
		require.Equal(t, tc.bytes, c.blockBytes(Whole))
	}
}

// Spec B4: the next block waits only while the measured links still carry the pieces of the last one.
func TestWhenABlockWaitsForPieces(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(c *Turn)
		waits  bool
	}{
		"pieces in flight": {func(*Turn) {}, true},
		"no block":         {func(c *Turn) { c.delivery.blocks = nil }, false},
		"a whole block":    {func(c *Turn) { c.delivery.blocks[0].form = Whole }, false},
		"no measurement":   {func(c *Turn) { c.delivery.gauges[Pieces] = gauge{} }, false},
		"a second later":   {func(c *Turn) { c.Now = second(2) }, false},
	} {
		c := newPrimary()
		c.delivery.gauges[Pieces].note(msec)
		c.delivery.blocks = []sentBlock{{seq: 1, form: Pieces, bytes: rateBlock, at: c.Now}}

		tc.change(c)

		require.Equal(t, tc.waits, waits(c), name)
	}
}

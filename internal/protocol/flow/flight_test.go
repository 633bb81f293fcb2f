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

// Distance raises the flight limit, but pings that have waited in a queue do not (spec B4).
func TestQueuesDoNotRaiseTheFlightLimit(t *testing.T) {
	limit := func(baseRTT clock.Duration) int {
		c := newPrimary()
		measuredAt(c, Pieces, msec)
		c.BaseRTT = baseRTT
		c.FlightTime = FlightTime(c.Floor, baseRTT, 0)
		return c.flightLimit(Pieces)
	}

	require.Greater(t, limit(3*nearTrip), limit(nearTrip))
	require.Equal(t, limit(3*nearTrip), limit(10*nearTrip))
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

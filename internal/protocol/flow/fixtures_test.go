package flow

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
)

const (
	msec      = clock.Millisecond
	nearTrip  = 20 * msec
	rateBlock = 64 << 10
)

func second(s int64) clock.Instant { return clock.At(s * int64(clock.Second)) }

// newPrimary returns the primary of seven members, for which k is 4.
func newPrimary() *Turn {
	const floor = 500 * msec
	c := new(Controller)
	c.Restart(second(1), 0)
	return &Turn{Controller: c, Conditions: Conditions{
		Members: 7, BlockBytes: 1 << 20, BlockRequests: 4096, WindowBytes: 64 << 20, Floor: floor, Cap: 30 * clock.Second,
		Now: second(1), Timeout: floor, FlightTime: FlightTime(floor, 0, 0), RoundTrip: nearTrip,
		Code: dispersal.Code{Pieces: 6, Needed: 4},
	}}
}

// measuredAt gives a primary the measurement of a long and heavy load in one form.
func measuredAt(c *Turn, f Form, perKB clock.Duration) {
	c.delivery.gauges[f].note(perKB)
	c.delivery.gauges[f].settled = true
	c.delivery.peak = int64(c.WindowBytes)
}

// sendBlock has a primary treat a block as proposed, and returns its form.
func sendBlock(c *Turn, planned Form, bytes int) Form {
	c.Top++
	return c.OnProposed(Plan{Form: planned}, c.Top, bytes, 1)
}

// deliverAfter lets some time pass, and delivers the oldest block.
func deliverAfter(c *Turn, d clock.Duration) {
	c.Now = c.Now.Add(d)
	c.Decided++
	c.OnDelivered(c.Conditions, c.Decided)
}

// waits reports whether the next block must wait.
func waits(c *Turn) bool {
	_, ok := c.Next()
	return !ok
}

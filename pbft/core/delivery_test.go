package core

import "github.com/twothirds-bft/twothirds/clock"

// measuredAt gives a primary the measurement of a long and heavy load in one form.
func measuredAt(c *Core, f form, perKB clock.Duration) {
	c.delivery.gauges[f].note(perKB, false)
	c.delivery.peak = int64(c.cfg.WindowBytes)
}

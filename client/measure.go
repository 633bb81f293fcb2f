package client

import (
	"math/rand/v2"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
)

func init() {
	measure.OfClient = func(c any) *measure.Client { return &c.(*Client).measures }
}

// readSampling says that one call in so many is timed. Reads are too cheap to read the clock for each.
const readSampling = 16

// sampleRead returns the time if a read that begins now is to be timed, and otherwise zero.
func (c *Client) sampleRead() clock.Instant {
	if rand.N(readSampling) != 0 {
		return clock.Instant{}
	}
	return c.clock.Now()
}

package inject

import (
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
)

// clockStep is longer than the timeouts of a run, so a step makes all timers expire at once.
const clockStep = 10 * clock.Second

// steppedClock is a clock that can jump ahead.
type steppedClock struct {
	base  clock.Clock
	ahead *atomic.Int64
}

// Now implements clock.Clock.
func (c steppedClock) Now() clock.Instant { return c.base.Now().Add(clock.Duration(c.ahead.Load())) }

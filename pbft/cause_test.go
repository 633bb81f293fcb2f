package pbft_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// brokenClock is a clock that panics once when it is told to.
type brokenClock struct{ broken *atomic.Bool }

var errClock = errors.New("the clock's device is gone")

func (c brokenClock) Now() clock.Instant {
	if c.broken.Swap(false) {
		panic(errClock)
	}
	return clock.System().Now()
}

// What ends the loop is why the replica has stopped, whichever of its goroutines is the first to end. Many rounds, for
// it is a race.
func TestLoopPanics(t *testing.T) {
	longtest.Slow(t)
	for range 200 {
		var broken atomic.Bool
		inBubble(t, 1, func(cfg *pbft.Config) { cfg.Clock = brokenClock{&broken} }, func(t *testing.T, c *cluster) {
			c.startAll()
			c.submit(0, "one")
			synctest.Wait()
			broken.Store(true)
			_, err := c.reps[0].Submit(t.Context(), []byte("two"))
			require.ErrorContains(t, err, errClock.Error())
		})
	}
}

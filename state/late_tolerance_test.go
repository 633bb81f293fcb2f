package state_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/state"
)

// heldRequests returns how many requests all replicas have held.
func (c *virtualCluster) heldRequests() (sum int64) {
	synctest.Wait()
	for i := range c.hosts {
		sum += measure.OfReplica(c.hosts[i].replica).HeldRequests.Load()
	}
	return sum
}

// Slow links or one wrong clock cause holds only at first, and an outage is still noticed afterwards (spec X19).
func TestHoldsDoNotRepeat(t *testing.T) {
	longtest.Slow(t)
	for name, tc := range map[string]struct {
		rules        state.Config
		first        string
		delay, ahead time.Duration
	}{
		"a fast clock":               {rules: plainSeats, first: "series 1s", ahead: time.Hour},
		"deadlines on slow links":    {rules: plainSeats, first: "series 200ms", delay: 401 * time.Millisecond},
		"a fresh time on slow links": {rules: freshSeats, first: "nothing", delay: 341 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualCluster(t, tc.rules, func(c *virtualCluster) {
				c.delay = tc.delay
				c.term = time.Hour // the next primary has a tolerance of its own
				c.setClocks(tc.ahead, 0)
				c.start(allFour...)
				c.do("hold seat 70s")
				c.do(tc.first)
				for range 75 { // so often that a request arrives whenever the agreed time is at its oldest
					c.later("nothing")
					time.Sleep(200 * time.Millisecond)
				}
				before := c.heldRequests()

				c.longestWait("nothing", 10*time.Second)

				require.Equal(t, before, c.heldRequests())
				require.Equal(t, "-too late", c.buyAfterOutage("seat", 2, 3))
			})
		})
	}
}

// A voter notices that its clock is right again, although no client sends anything before the next outage (spec X19).
func TestOutageAfterAClockWasCorrected(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, plainSeats, func(c *virtualCluster) {
		c.setClocks(time.Hour, 0)
		c.start(allFour...)
		c.do("hold seat 20s")
		c.do("hold other 5s")
		c.longestWait("nothing", 3*time.Second)
		c.setClocks(0, 0)
		time.Sleep(10 * time.Second)

		require.Equal(t, "-too late", c.buyAfterOutage("seat", 2, 3))
	})
}

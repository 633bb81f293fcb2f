package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
)

// measuredAt gives a primary the measurement of a long and heavy load in one form.
func measuredAt(c *Core, f flow.Form, perKB clock.Duration) {
	in := c.conditions()
	in.Floor = 0
	in.Cap = 3600 * clock.Second
	in.RoundTrip = 1
	turn := c.flow.Begin(in)
	turn.OnProposed(flow.Plan{Form: f}, 1, in.WindowBytes, 1)
	in.Now = in.Now.Add(in.RoundTrip + perKB*clock.Duration(in.WindowBytes)/1024)
	c.flow.OnDelivered(in, 1)
	c.flow.Restart(c.now, 0)
}

// nextPlan returns what flow control allows now.
func nextPlan(c *Core) (flow.Plan, bool) {
	turn := c.flow.Begin(c.conditions())
	return turn.Next()
}

func flowAllows(c *Core) bool {
	_, ok := nextPlan(c)
	return ok
}

// The primary has 256 KB in flight while it knows nothing of its links, and then what its deliveries allow (spec B4).
func TestBytesInFlightFollowTheRate(t *testing.T) {
	for _, tc := range []struct {
		perKB            clock.Duration
		blocks, requests int
	}{{0, 4, 4}, {6 * msec, 2, 2}, {clock.Microsecond, 3, 40}} {
		c := rated(t, 4, 0)
		if tc.perKB > 0 {
			measuredAt(c, flow.Whole, tc.perKB)
		}
		submitSized(c, 40)
		c.propose()
		requests, _ := c.undecided()
		require.Equal(t, []int{tc.blocks, tc.requests}, []int{int(c.top), requests}, "%v per KB", tc.perKB)
	}
}

// The default limits allow the 40 MB that fill wide links between continents (spec P9).
func TestWindowFillsLongLinks(t *testing.T) {
	c := dispersing(t, 0)
	measuredAt(c, flow.Whole, 4*clock.Microsecond)
	measuredAt(c, flow.Pieces, clock.Microsecond)
	addObligations(c, 1, 640, rateBlock)

	c.propose()

	requests, _ := c.undecided()
	require.Equal(t, 640, requests)
}

// A small block does not wait if it has an overdue request, or if the epoch is ending (spec B4, T9, G5).
func TestSmallBlocksThatDoNotWait(t *testing.T) {
	c := rated(t, 4, 0)
	c.flow.OnFiller(c.conditions(), 1, 100)
	c.flow.OnDecided(c.now, 1) // two blocks may now be undecided
	c.top = 2
	x := addOpening(c, 1, true)
	require.False(t, flowAllows(c))

	c.end = 256
	require.True(t, flowAllows(c))

	c.end = 0
	c.noteOverdue(1, &x.req)
	require.True(t, flowAllows(c))
}

// A replica keeps its samples for its next term, unless its own view has ended early (spec B7).
func TestSamplesOutlastATerm(t *testing.T) {
	for _, planned := range []bool{true, false} {
		c := rated(t, 4, 0)
		measuredAt(c, flow.Whole, clock.Microsecond)
		submitSized(c, 1)
		c.propose()
		require.True(t, c.flow.Undelivered(1))
		if planned {
			c.term.endedAt = c.now
		}

		c.leave(c.view+1, nil)
		c.leave(c.view+2, nil)

		plan, _ := nextPlan(c)
		require.Equal(t, planned, plan.Bytes > flow.ColdBytes)
		require.False(t, c.flow.Undelivered(1))
	}
}

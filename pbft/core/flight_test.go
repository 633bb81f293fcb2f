package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The primary has 256 KB in flight while it knows nothing of its links, and then what its deliveries allow (spec B4).
func TestBytesInFlightFollowTheRate(t *testing.T) {
	for _, tc := range []struct {
		perKB            clock.Duration
		blocks, requests int
	}{{0, 4, 4}, {6 * clock.Millisecond, 2, 2}, {clock.Microsecond, 3, 40}} {
		c := newProposer(t, 4, 0)
		if tc.perKB > 0 {
			c.measuredAt(flow.Whole, tc.perKB)
		}
		for client := range 40 {
			c.submit(c.operation(client, largeOperation))
		}

		c.propose()

		requests, _ := c.undecided()
		require.Equal(t, []int{tc.blocks, tc.requests}, []int{c.proposedBlocks(), requests}, "%v per KB", tc.perKB)
	}
}

// The default limits allow the 40 MB that fill wide links between continents (spec P9).
func TestWindowFillsLongLinks(t *testing.T) {
	c := newProposer(t, 7, message.PieceLevel)
	c.measuredAt(flow.Whole, 4*clock.Microsecond)
	c.measuredAt(flow.Pieces, clock.Microsecond)
	for range 640 {
		c.submit(c.operation(0, largeOperation))
	}

	c.propose()

	requests, _ := c.undecided()
	require.Equal(t, 640, requests)
}

// A small block does not wait if it has an overdue request, or if the epoch is ending (spec B4, T9, G5).
func TestSmallBlocksThatDoNotWait(t *testing.T) {
	for name, tc := range map[string]struct{ ending, overdue, allowed bool }{
		"no reason to hurry":  {},
		"the epoch is ending": {ending: true, allowed: true},
		"an overdue request":  {overdue: true, allowed: true},
	} {
		c := newProposer(t, 4, message.ChangeLevel)
		if tc.ending {
			c.executeChange()
		}
		filler := c.operation(0, 0)
		c.Fill(c.env.Top()+1, &filler)
		c.decideProposed() // two blocks may now be undecided
		c.Fill(c.env.Top()+2, &filler)

		r := c.operation(1, 0)
		c.submit(r)
		if tc.overdue {
			c.reportOverdue(1, r)
		}

		require.Equal(t, tc.allowed, c.flowAllows(), name)
	}
}

// A replica keeps its samples for its next term, unless its own view has ended early (spec B7).
func TestSamplesOutlastATerm(t *testing.T) {
	for _, planned := range []bool{true, false} {
		c := newProposer(t, 4, 0)
		c.measuredAt(flow.Whole, clock.Microsecond)
		c.submit(c.operation(0, largeOperation))
		c.propose()
		require.True(t, c.flow.Undelivered(c.env.Top()))
		if planned {
			c.pacemaker.Avoid([]message.ReplicaID{0}) // which ends its own term at once
			c.pacemaker.BeginTurn()
		}
		require.Equal(t, planned, c.pacemaker.HandingOver())

		c.env.Actions.Leave(1, nil)
		c.env.Actions.Leave(2, nil)

		plan, _ := c.nextPlan()
		require.Equal(t, planned, plan.Bytes > flow.ColdBytes)
		require.False(t, c.flow.Undelivered(c.env.Top()))
	}
}

// During a gap, blocks whose headers are unknown do not count as undecided (spec B4, V4).
func TestUnknownBlocksAreNotInFlight(t *testing.T) {
	c := newSignedCore(t, parttest.Options{N: 4, Self: 3}, nil)
	_, base := c.host.Chain(c.env.Root, 2, 0)
	c.host.EnterAt(1, c.host.FirstViewCert(base))
	require.True(t, c.env.Gap())

	requests, bytes := c.undecided()

	require.Zero(t, requests)
	require.Zero(t, bytes)
}

package flow

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// messageDelays are the times of an empty block in each form.
var messageDelays = [formCount]clock.Duration{nearTrip, nearTrip * 3 / 2}

// The cost leaves out the message delays, and counts the time of blocks that queue only once (spec B7).
func TestCostIsTheTimeOfTheBottleneck(t *testing.T) {
	for f := range formCount {
		c := newPrimary()
		for range 4 {
			sendBlock(c, f, 50<<10)
		}

		c.Now = c.Now.Add(messageDelays[f])
		for range 4 {
			deliverAfter(c, 50*msec)
		}

		require.InEpsilon(t, msec, c.delivery.gauges[f].perKB(), 0.05)
	}
}

// Spec B7.
func TestOnlyLastingQueuesRaiseTheCost(t *testing.T) {
	for name, tc := range map[string]struct {
		blocks int
		late   clock.Duration
		raises bool
	}{
		"jitter":     {100, 5 * msec, false},
		"one stall":  {1, clock.Second, false},
		"two rounds": {2, clock.Second, true},
	} {
		c := newPrimary()
		measuredAt(c, Whole, clock.Microsecond)

		for range tc.blocks {
			sendBlock(c, Whole, roundBytesMin)
			deliverAfter(c, nearTrip+tc.late)
		}

		require.Equal(t, tc.raises, c.costPerKB(Whole) > clock.Microsecond, name)
	}
}

// Eight blocks share a link that takes 2 ms for a KB. The last six are delivered together, just after the second (spec B7).
func TestBurstOfDeliveriesSharesItsRound(t *testing.T) {
	c := newPrimary()
	for range 8 {
		sendBlock(c, Pieces, 50<<10)
	}
	deliverAfter(c, 400*msec)
	deliverAfter(c, 400*msec)
	for range 6 {
		deliverAfter(c, msec)
	}

	sendBlock(c, Pieces, 50<<10)
	deliverAfter(c, 200*msec)

	require.Greater(t, c.costPerKB(Pieces), msec)
}

// Neither an assumption nor the burst that a traffic shaper lets through outlasts the first queue (spec B7).
func TestFirstQueueReplacesTheCostOfALightLoad(t *testing.T) {
	c := newPrimary()
	for range 20 {
		sendBlock(c, Whole, roundBytesMin)
		deliverAfter(c, 2*nearTrip)
	}
	require.False(t, c.delivery.measured(), "the assumed link is faster")
	for range 20 {
		sendBlock(c, Whole, roundBytesMin)
		deliverAfter(c, nearTrip)
	}
	require.Less(t, c.costPerKB(Whole), msec)

	sendBlock(c, Whole, rateBlock)
	deliverAfter(c, clock.Second)

	require.Greater(t, c.bestWholePerKB(), 10*msec)
}

// A whole block that has arrived while earlier pieces were being forwarded would seem to cost nothing (spec B7).
func TestWholeBlockBehindPiecesIsNotMeasured(t *testing.T) {
	c := newPrimary()
	sendBlock(c, Pieces, rateBlock)
	sendBlock(c, Whole, rateBlock)

	deliverAfter(c, clock.Second)
	deliverAfter(c, msec)

	require.Zero(t, c.delivery.gauges[Whole])
}

// Whole blocks get a k-th of the limit, and a fast first measurement does not release the whole pool (spec B4).
func TestFlightLimitGrowsStepByStep(t *testing.T) {
	c := newPrimary()
	c.delivery.gauges[Pieces].note(clock.Microsecond)
	require.Equal(t, ColdBytes, c.flightLimit(Pieces))
	require.Equal(t, ColdBytes/4, c.flightLimit(Whole))

	sendBlock(c, Pieces, ColdBytes)
	deliverAfter(c, nearTrip)

	require.Equal(t, flightGrowth*ColdBytes, c.flightLimit(Pieces))
}

// A delay that does not depend on the size of blocks, such as a slow signer's, raises the flight limit (spec B4).
func TestFixedDelayRaisesTheFlightLimit(t *testing.T) {
	c := newPrimary()
	measuredAt(c, Whole, msec)
	before := c.flightLimit(Whole)

	sendBlock(c, Whole, 100)
	deliverAfter(c, clock.Second)
	require.Equal(t, before, c.flightLimit(Whole), "once may be a stall")

	sendBlock(c, Whole, 100)
	deliverAfter(c, clock.Second)
	require.Equal(t, 2*before, c.flightLimit(Whole))
}

// A new primary begins with less in flight, and without the measurements of its earlier views (spec B4, B7).
func TestLaterViewsBeginCautiously(t *testing.T) {
	c := newPrimary()
	measuredAt(c, Pieces, clock.Microsecond)
	c.View = 7

	c.Forget()
	c.Restart(c.Now, 0)

	require.Equal(t, flightBytesMin, c.flightLimit(Pieces))

	c.Restart(c.Now, 4*ColdBytes)

	require.Equal(t, 4*ColdBytes, c.flightLimit(Pieces), "what the previous view has decided")
}

// A dispersed block gets the link to itself for most of its cost, but no longer than until its delivery (spec B4).
func TestDispersedBlocksAreSpaced(t *testing.T) {
	c := newPrimary()
	measuredAt(c, Pieces, msec)
	sendBlock(c, Pieces, 100<<10)
	require.True(t, c.awaitsPieces())
	require.Equal(t, c.Now.Add(75*msec), c.pipeline.until)

	c.Now = c.pipeline.until
	require.False(t, c.awaitsPieces())

	sendBlock(c, Pieces, 100<<10)
	deliverAfter(c, msec)
	deliverAfter(c, msec)
	require.False(t, c.awaitsPieces())
}

func TestUndeliveredIgnoresLaterBlocks(t *testing.T) {
	c := newPrimary()

	sendBlock(c, Whole, roundBytesMin)

	require.True(t, c.Undelivered(c.Top))
	require.False(t, c.Undelivered(c.Top-1))
}

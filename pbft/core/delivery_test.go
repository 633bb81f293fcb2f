package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const nearTrip = 20 * msec

// newPrimary returns the primary of seven members, for which k is 4.
func newPrimary(t *testing.T) *Core {
	t.Helper()
	c := dispersing(t, 0)
	for i := range c.peers {
		c.peers[i].least = nearTrip
	}
	return c
}

// measuredAt gives a primary the measurement of a long and heavy load in one form.
func measuredAt(c *Core, f form, perKB clock.Duration) {
	c.delivery.gauges[f].note(perKB)
	c.delivery.gauges[f].settled = true
	c.delivery.peak = int64(c.cfg.WindowBytes)
}

// sendBlock has a primary treat a block as proposed, and returns its form.
func sendBlock(c *Core, planned form, bytes int) form {
	c.top++
	n := &node{point: message.Point{Seq: c.top}, header: message.Header{Seq: c.top, PayloadSize: uint32(bytes)}}
	n.whole = c.settleForm(planned, &n.header) == formWhole
	var undecided formBytes
	undecided[n.form()] = bytes
	c.noteSent(n, undecided)
	return n.form()
}

// deliverAfter lets some time pass, and delivers the oldest block.
func deliverAfter(c *Core, d clock.Duration) {
	c.now = c.now.Add(d)
	c.decided.Seq++
	c.measureDelivery()
}

// messageDelays are the times of an empty block in each form.
var messageDelays = [formCount]clock.Duration{nearTrip, nearTrip * 3 / 2}

// The cost leaves out the message delays, and counts the time of blocks that queue only once (spec B7).
func TestCostIsTheTimeOfTheBottleneck(t *testing.T) {
	for f := range formCount {
		c := newPrimary(t)
		for range 4 {
			sendBlock(c, f, 50<<10)
		}

		c.now = c.now.Add(messageDelays[f])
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
		c := newPrimary(t)
		measuredAt(c, formWhole, clock.Microsecond)

		for range tc.blocks {
			sendBlock(c, formWhole, roundBytesMin)
			deliverAfter(c, nearTrip+tc.late)
		}

		require.Equal(t, tc.raises, c.costPerKB(formWhole) > clock.Microsecond, name)
	}
}

// A replica keeps its samples for its next term, unless its own view has ended early (spec B7).
func TestSamplesOutlastATerm(t *testing.T) {
	for _, planned := range []bool{true, false} {
		c := newPrimary(t)
		measuredAt(c, formWhole, clock.Microsecond)
		sendBlock(c, formWhole, roundBytesMin)
		if planned {
			c.term.endedAt = c.now
		}

		c.leave(c.view+1, nil)
		c.leave(c.view+2, nil)

		require.Equal(t, planned, c.delivery.measured())
		require.Empty(t, c.delivery.blocks)
	}
}

// Neither an assumption nor the burst that a traffic shaper lets through outlasts the first queue (spec B7).
func TestFirstQueueReplacesTheCostOfALightLoad(t *testing.T) {
	c := newPrimary(t)
	for range 20 {
		sendBlock(c, formWhole, roundBytesMin)
		deliverAfter(c, 2*nearTrip)
	}
	require.False(t, c.delivery.measured(), "the assumed link is faster")
	for range 20 {
		sendBlock(c, formWhole, roundBytesMin)
		deliverAfter(c, nearTrip)
	}
	require.Less(t, c.costPerKB(formWhole), msec)

	sendBlock(c, formWhole, rateBlock)
	deliverAfter(c, clock.Second)

	require.Greater(t, c.bestWholePerKB(), 10*msec)
}

// A whole block that has arrived while earlier pieces were being forwarded would seem to cost nothing (spec B7).
func TestWholeBlockBehindPiecesIsNotMeasured(t *testing.T) {
	c := newPrimary(t)
	sendBlock(c, formPieces, rateBlock)
	sendBlock(c, formWhole, rateBlock)

	deliverAfter(c, clock.Second)
	deliverAfter(c, msec)

	require.Zero(t, c.delivery.gauges[formWhole])
}

// Whole blocks get a k-th of the limit, and a fast first measurement does not release the whole pool (spec B4).
func TestFlightLimitGrowsStepByStep(t *testing.T) {
	c := newPrimary(t)
	c.delivery.gauges[formPieces].note(clock.Microsecond)
	require.Equal(t, flightBytesCold, c.flightLimit(formPieces))
	require.Equal(t, flightBytesCold/4, c.flightLimit(formWhole))

	sendBlock(c, formPieces, flightBytesCold)
	deliverAfter(c, nearTrip)

	require.Equal(t, flightGrowth*flightBytesCold, c.flightLimit(formPieces))
}

// A delay that does not depend on the size of blocks, such as a slow signer's, raises the flight limit (spec B4).
func TestFixedDelayRaisesTheFlightLimit(t *testing.T) {
	c := newPrimary(t)
	measuredAt(c, formWhole, msec)
	before := c.flightLimit(formWhole)

	sendBlock(c, formWhole, 100)
	deliverAfter(c, clock.Second)
	require.Equal(t, before, c.flightLimit(formWhole), "once may be a stall")

	sendBlock(c, formWhole, 100)
	deliverAfter(c, clock.Second)
	require.Equal(t, 2*before, c.flightLimit(formWhole))
}

// A new primary begins with less in flight, and without the measurements of its earlier views (spec B4, B7).
func TestLaterViewsBeginCautiously(t *testing.T) {
	c := newPrimary(t)
	measuredAt(c, formPieces, clock.Microsecond)
	c.view = 7
	c.target = 7

	c.restartTimers()

	require.Equal(t, flightBytesCold/flightGrowth, c.flightLimit(formPieces))
}

// A dispersed block gets the link to itself for most of its cost, but no longer than until its delivery (spec B4).
func TestDispersedBlocksAreSpaced(t *testing.T) {
	c := newPrimary(t)
	measuredAt(c, formPieces, msec)
	sendBlock(c, formPieces, 100<<10)
	require.True(t, c.awaitsPieces())
	require.Equal(t, c.now.Add(75*msec), c.pipeline.until)

	c.now = c.pipeline.until
	require.False(t, c.awaitsPieces())

	sendBlock(c, formPieces, 100<<10)
	deliverAfter(c, msec)
	deliverAfter(c, msec)
	require.False(t, c.awaitsPieces())
}

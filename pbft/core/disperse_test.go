package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// busyLoad is a backlog whose blocks of rateBlock bytes take a fixed time in each form.
type busyLoad struct {
	whole, pieces clock.Duration
	backlog       int
}

var (
	narrowLink     = busyLoad{whole: 120 * msec, pieces: 30 * msec, backlog: 1 << 20}
	busyProcessors = busyLoad{whole: 120 * msec, pieces: 135 * msec, backlog: 1 << 20}
	slowRelay      = busyLoad{whole: 120 * msec, pieces: 900 * msec, backlog: 1 << 20}
)

// run sends and delivers one block at a time, and returns how many were dispersed.
func (l busyLoad) run(c *Core, blocks int) (dispersed int) {
	for range blocks {
		f := sendBlock(c, c.nextForm(l.backlog), rateBlock)
		took := l.whole
		if f == formPieces {
			took = l.pieces
			dispersed++
		}
		deliverAfter(c, messageDelays[f]+took)
	}
	return dispersed
}

// Whatever it has measured before, a busy primary ends up with the faster form, and rarely tries the other (spec P2).
func TestPrimaryFindsTheFasterForm(t *testing.T) {
	loads := []busyLoad{narrowLink, busyProcessors, slowRelay}
	for _, before := range loads {
		for _, after := range loads {
			c := newPrimary(t)
			narrowLink.run(c, 20)
			before.run(c, 100)
			after.run(c, 300)

			dispersed := after.run(c, 200)

			require.InDelta(t, 200*btoi(after == narrowLink), dispersed, 8, "%v, then %v", before, after)
		}
	}
}

// Pieces are tried again before the longest pause has passed, if their last measurement may be outdated (spec P2).
func TestDispersalResumesSoon(t *testing.T) {
	for name, tc := range map[string]struct {
		load   busyLoad
		blocks int
	}{
		"a relay was slow for a moment": {slowRelay, 3},
		"everything was slow":           {busyLoad{whole: 900 * msec, pieces: 900 * msec, backlog: 1 << 20}, 30},
		"the load was lighter":          {busyLoad{whole: 120 * msec, pieces: 135 * msec, backlog: 128 << 10}, 30},
	} {
		c := newPrimary(t)
		c.trials.pause[formPieces] = trialPauseMax
		narrowLink.run(c, 150)
		tc.load.run(c, tc.blocks)
		require.Equal(t, formWhole, c.fasterForm(), name)

		narrowLink.run(c, 14)

		require.Equal(t, formPieces, c.fasterForm(), name)
	}
}

// The pace of busy processors varies, and a few slow rounds do not make them look like a narrow link (spec P2).
func TestUnevenProcessorsCauseNoDispersal(t *testing.T) {
	c := newPrimary(t)
	narrowLink.run(c, 20)
	busyProcessors.run(c, 200)
	slower := busyLoad{whole: 300 * msec, pieces: 300 * msec, backlog: 1 << 20}

	require.Zero(t, slower.run(c, 5))
}

// A request that would take longer than the timeout is dispersed from the first block on, and in trials (spec P2).
func TestLargeRequestsAreNotTriedWhole(t *testing.T) {
	c := newPrimary(t)
	load := busyLoad{whole: 800 * msec, pieces: 200 * msec, backlog: rateBlock}

	require.Equal(t, 100, load.run(c, 100))
}

// Spec P2.
func TestTrialOfWholeBlocksWaitsForPieces(t *testing.T) {
	c := newPrimary(t)
	submitSized(c, 1)
	c.propose()
	c.beginTrial(formWhole, rateBlock)
	addObligations(c, 2, 1, 100)

	c.propose()
	require.EqualValues(t, 1, c.top)

	deliverAfter(c, nearTrip)
	c.propose()
	require.EqualValues(t, 2, c.top)
}

// Spec P2.
func TestTrialEndsUnderALightLoad(t *testing.T) {
	c := newPrimary(t)
	c.beginTrial(formPieces, rateBlock)

	for range 2 {
		sendBlock(c, c.nextForm(100), 100)
		deliverAfter(c, clock.Second)
	}

	require.False(t, c.trials.running)
	require.Equal(t, formWhole, c.nextForm(100))
}

// A trial that expects far too high a cost sends too little to show the pace of whole blocks (spec P2).
func TestShortTrialIsRepeated(t *testing.T) {
	for name, tc := range map[string]struct {
		expected clock.Duration
		repeated bool
	}{"as expected": {4 * msec, false}, "much faster": {40 * msec, true}} {
		c := newPrimary(t)
		measuredAt(c, formPieces, msec)
		measuredAt(c, formWhole, tc.expected)
		c.beginTrial(formWhole, rateBlock)
		c.delivery.gauges[formWhole].round = round{bytes: 10 << 10, busy: 50 * msec}

		c.endTrial()
		c.trials.onRound(formPieces, formPieces)

		require.Equal(t, tc.repeated, c.trialDue(formWhole, rateBlock), name)
	}
}

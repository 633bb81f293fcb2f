package flow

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
func (l busyLoad) run(c *Turn, blocks int) (dispersed int) {
	for range blocks {
		f := sendBlock(c, c.nextForm(l.backlog), rateBlock)
		took := l.whole
		if f == Pieces {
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
			c := newPrimary()
			narrowLink.run(c, 20)
			before.run(c, 100)
			after.run(c, 300)

			dispersed := after.run(c, 200)

			want := map[busyLoad]int{narrowLink: 200}
			require.InDelta(t, want[after], dispersed, 8, "%v, then %v", before, after)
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
		c := newPrimary()
		c.trials.pause[Pieces] = trialPauseMax
		narrowLink.run(c, 150)
		tc.load.run(c, tc.blocks)
		require.Equal(t, Whole, c.fasterForm(), name)

		narrowLink.run(c, 14)

		require.Equal(t, Pieces, c.fasterForm(), name)
	}
}

// The pace of busy processors varies, and a few slow rounds do not make them look like a narrow link (spec P2).
func TestUnevenProcessorsCauseNoDispersal(t *testing.T) {
	c := newPrimary()
	narrowLink.run(c, 20)
	busyProcessors.run(c, 200)
	slower := busyLoad{whole: 300 * msec, pieces: 300 * msec, backlog: 1 << 20}

	require.Zero(t, slower.run(c, 5))
}

// A request that would take longer than the timeout is dispersed from the first block on, and in trials (spec P2).
func TestLargeRequestsAreNotTriedWhole(t *testing.T) {
	c := newPrimary()
	load := busyLoad{whole: 800 * msec, pieces: 200 * msec, backlog: rateBlock}

	require.Equal(t, 100, load.run(c, 100))
}

// Spec P2.
func TestTrialOfWholeBlocksWaitsForPieces(t *testing.T) {
	c := newPrimary()
	sendBlock(c, Pieces, rateBlock)
	require.False(t, waits(c))

	c.beginTrial(Whole, rateBlock)
	require.True(t, waits(c))

	deliverAfter(c, nearTrip)
	require.False(t, waits(c))
}

// Spec P2.
func TestTrialEndsUnderALightLoad(t *testing.T) {
	c := newPrimary()
	c.beginTrial(Pieces, rateBlock)

	for range 2 {
		sendBlock(c, c.nextForm(100), 100)
		deliverAfter(c, clock.Second)
	}

	require.False(t, c.trials.running)
	require.Equal(t, Whole, c.nextForm(100))
}

// A trial that expects far too high a cost sends too little to show the pace of whole blocks (spec P2).
func TestShortTrialIsRepeated(t *testing.T) {
	for name, tc := range map[string]struct {
		expected clock.Duration
		repeated bool
	}{"as expected": {4 * msec, false}, "much faster": {40 * msec, true}} {
		c := newPrimary()
		measuredAt(c, Pieces, msec)
		measuredAt(c, Whole, tc.expected)
		c.beginTrial(Whole, rateBlock)
		c.delivery.gauges[Whole].round = round{bytes: 10 << 10, busy: 50 * msec}

		c.endTrial()
		c.trials.onRound(Pieces, Pieces)

		require.Equal(t, tc.repeated, c.trialDue(Whole, rateBlock), name)
	}
}

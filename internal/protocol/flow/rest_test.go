package flow

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// helping returns a primary that has proposed its first block, while a voter lags.
func helping(trip clock.Duration) *Turn {
	c := newPrimary()
	c.RoundTrip = trip
	c.VoterLags = true
	finishAfter(c, 0)
	return c
}

// finishAfter lets some time pass, executes all blocks, and proposes another if the primary does not rest.
func finishAfter(c *Turn, d clock.Duration) {
	c.Now = c.Now.Add(d)
	c.Decided = c.Top
	c.Applied = c.Top
	*c = c.Begin(c.Conditions)
	if !waits(c) {
		c.Top++
	}
	c.End(func(message.Seq) clock.Instant { return c.Now })
}

// A member cannot cause more rests by withdrawing its claim during each (spec B6).
func TestRestIsCountedAfterTheLagHasEnded(t *testing.T) {
	c := helping(nearTrip)
	finishAfter(c, clock.Second)
	require.Equal(t, pausing, c.rest.phase)
	c.VoterLags = false

	for range 3 {
		finishAfter(c, clock.Second)
	}

	require.Negative(t, c.rest.owed)
}

// A primary whose blocks only travel is not saturated, although some are always undecided (spec B6).
func TestTravelIsNotWork(t *testing.T) {
	c := helping(100 * msec)

	for range 5 {
		finishAfter(c, 200*msec)
		require.Equal(t, working, c.rest.phase)
	}
}

// Idle time pays for earlier work, but not for later work (spec B6).
func TestIdleTimeIsNotSavedUp(t *testing.T) {
	r := rest{counted: second(1), owed: clock.Second, busyAt: second(100)}

	r.count(second(100 + workPerRest))

	require.Equal(t, clock.Second, r.owed)
}

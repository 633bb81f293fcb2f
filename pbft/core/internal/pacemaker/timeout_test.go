package pacemaker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec T3: the backoff decreases by one after 10 s in which it has not grown and no obligation was slow.
func TestBackoffFallsAfterACalmPeriod(t *testing.T) {
	c := newTimedBackup(t)
	backoffAt := func(now clock.Instant) int {
		c.Now = now
		c.lowerBackoff()
		return c.peers.Estimates().Backoff
	}
	c.raiseBackoff()
	c.Now = timingSecond(2)
	c.raiseBackoff()

	require.Equal(t, 2, backoffAt(timingSecond(11)), "less than 10 s have passed")
	require.Equal(t, 1, backoffAt(timingSecond(12)))

	c.timing.since = timingSecond(21)
	require.Equal(t, 1, backoffAt(timingSecond(22)), "an obligation is the oldest for a second, and a quarter of the unit is less")
}

// Spec T2: a running timer becomes shorter when the timeout decreases, and never longer.
func TestRunningTimersBecomeShorter(t *testing.T) {
	c := newTimedBackup(t)
	c.peers.Measured(0, 20*clock.Second)
	c.timing.progress = c.startTimer(timingSecond(1))
	require.Equal(t, timingSecond(21), c.timing.progress)

	c.Now = timingSecond(2)
	c.peers.Measured(0, 40*clock.Second)
	c.shorten()
	require.Equal(t, timingSecond(21), c.timing.progress)

	c.peers.Measured(0, 4*clock.Second)
	c.shorten()
	require.Equal(t, timingSecond(5), c.timing.progress)
	require.Zero(t, c.timing.newView, "a timer that is off stays off")
}

// Spec T3: a period lowers the backoff only if at most one in a hundred of its decisions was slow.
func TestSlowDecisionsKeepTheBackoff(t *testing.T) {
	for blocks, want := range map[message.Seq]int{99: 1, 100: 0} {
		c := newTimedBackup(t)
		c.raiseBackoff()
		c.timing.since = timingSecond(1)
		c.Now = timingSecond(2)
		c.countDecided(blocks)
		c.timing.since = clock.Instant{}
		c.Now = timingSecond(11)

		c.lowerBackoff()

		require.Equal(t, want, c.peers.Estimates().Backoff, "%d blocks", blocks)
	}
}

// Spec T3: the backoff of a replica that has been away still grows if its views take longer than the floor.
func TestReturningReplicaStillBacksOff(t *testing.T) {
	c := newTimedBackup(t)
	c.away = true
	c.Actions.Leave(1, nil)
	c.Actions.Leave(2, nil)
	c.Actions.Leave(3, nil)
	require.Zero(t, c.peers.Estimates().Backoff, "queued messages end several views at once")
	c.Now = c.Now.Add(c.Floor)

	c.Actions.Leave(4, nil)
	c.Actions.Leave(5, nil)
	c.Actions.Leave(6, nil)

	require.Equal(t, 1, c.peers.Estimates().Backoff)
}

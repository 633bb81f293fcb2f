package pulls

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Bodies above the newest one that came unasked are in flight, for a timeout and within the window (spec N9).
func TestBodiesInFlightAreNotMissed(t *testing.T) {
	for name, tc := range map[string]struct {
		header          message.Header
		passed          clock.Duration
		decided, missed message.Seq
	}{
		"a large body":          {message.Header{Seq: 20, PayloadSize: peers.LargeBytes}, 0, 50, 20},
		"a small body":          {message.Header{Seq: 20, PayloadSize: peers.LargeBytes - 1}, 0, 50, 50},
		"the same body, later":  {message.Header{Seq: 20, PayloadSize: peers.LargeBytes}, clock.Second, 50, 50},
		"the window has passed": {message.Header{Seq: 20, PayloadSize: peers.LargeBytes}, 0, 257, 257},
	} {
		c := newBackup(t)
		c.peers.OnStatus(1, &message.Status{Decided: tc.decided})
		c.peers.OnStatus(2, &message.Status{Decided: tc.decided})

		c.NotePushed(&tc.header)
		c.Now = c.Now.Add(tc.passed)
		c.NotePushed(&tc.header)

		require.Equal(t, tc.missed, c.missedTo(), name)
	}
}

// Ranges that bring nothing do not hold up the other pulls for ever, even if one is always awaited (spec N9).
func TestFruitlessRangesYieldToOtherPulls(t *testing.T) {
	c := newBackup(t)
	c.pullRanges()
	c.prefetch.notePull(1, 0, message.Point{Seq: 1}, c.Now, 60*clock.Second)
	require.True(t, c.prefetching())

	c.Now = c.Now.Add(4 * c.peers.Timeout())

	require.False(t, c.prefetching())
}

// A silent member that is asked again does not hold up its range while the others have nothing to send (spec N9).
func TestRetryYieldsToIdleMembers(t *testing.T) {
	for name, tc := range map[string]struct {
		missed   message.Seq
		answered bool
		from     []message.Seq // of the pulls to the other backup
	}{
		"others are idle":       {missed: 1, answered: true, from: []message.Seq{0}},
		"others have more work": {missed: 2, answered: true, from: []message.Seq{1}},
		"nobody has answered":   {missed: 1},
	} {
		c := newBackup(t)
		a := &c.prefetch
		c.pullRanges()
		a.notePull(1, 0, message.Point{Seq: 1}, c.Now, clock.Second)
		c.Now = c.Now.Add(clock.Second)
		a.notePull(1, 0, message.Point{Seq: 1}, c.Now, clock.Second)
		c.Now = c.Now.Add(clock.Millisecond)
		c.peers.OnStatus(1, &message.Status{Decided: tc.missed})
		c.peers.OnStatus(2, &message.Status{Decided: tc.missed})
		if tc.answered {
			a.helped = c.Now
		}

		c.pullRanges()

		var from []message.Seq
		for _, e := range a.pullsTo(2) {
			if e.open {
				from = append(from, e.from)
			}
		}
		require.Equal(t, tc.from, from, name)
	}
}

// A member that answers after a timeout is slow no longer, and owes no second answer for that range (spec N9).
func TestAnswerEndsTheBackoff(t *testing.T) {
	for retried, open := range []int{0, 1} {
		c := newBackup(t)
		a := &c.prefetch
		a.notePull(1, 0, message.Point{Seq: 1}, c.Now, clock.Second)
		c.Now = c.Now.Add(clock.Second)
		a.notePull(1, message.Seq(retried), message.Point{Seq: 2}, c.Now, clock.Second)
		c.Now = c.Now.Add(clock.Millisecond)

		a.noteAnswer(1, 0)
		a.helped = c.Now

		require.Equal(t, open, countOpen(a.pullsTo(1)), "retry from %d", retried)
		require.False(t, a.expireRetries(c.Now), "retry from %d", retried)
	}
}

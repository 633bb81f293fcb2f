package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// sampleTip lets a period pass, in which c decides up to a block and member 2 reports its tip.
func sampleTip(c *Core, decided, tip message.Seq) {
	c.now = c.now.Add(2 * c.timing.unit())
	c.decided.Seq = decided
	c.peers[2].answered = c.now
	c.onStatus(2, &message.Status{Tip: tip, Decided: decided})
}

// A rest is only for a voter that lags at about the cluster's pace, which is 100 blocks in a period here (spec B6, S5).
func TestWhichVoterNeedsARest(t *testing.T) {
	for name, tc := range map[string]struct {
		behind, pace, stable message.Seq
		want                 bool
	}{
		"it keeps up":           {behind: 100, pace: 100},
		"it stays behind":       {behind: 101, pace: 100, want: true},
		"it lacks a checkpoint": {pace: 100, stable: 128, want: true},
		"it gains slowly":       {behind: 900, pace: 130, want: true},
		"it gains quickly":      {behind: 900, pace: 140},
		"it loses slowly":       {behind: 900, pace: 55, want: true},
		"it loses quickly":      {behind: 900, pace: 45},
	} {
		c := rated(t, 4, 0)
		c.low.Seq = tc.stable

		for k := range message.Seq(4) {
			sampleTip(c, 1000+100*k, 1000-tc.behind+tc.pace*k)
		}

		require.Equal(t, tc.want, c.voterNeedsRest(), name)
		c.now = c.now.Add(2 * c.timing.timeout())
		require.False(t, c.voterNeedsRest(), "%s, and has fallen silent", name)
	}
}

// The blocks that were decided while a voter was offline do not make it look too slow for help (spec S5).
func TestAbsenceDoesNotCountAsPace(t *testing.T) {
	c := rated(t, 4, 0)
	sampleTip(c, 100, 99)
	c.now = c.now.Add(60 * clock.Second)

	sampleTip(c, 6000, 99)
	sampleTip(c, 6100, 199)

	require.True(t, c.voterNeedsRest())
}

// A peer that lacks many bodies gets pieces again only when it is close, whatever it has decided (spec P4).
func TestLaggingPeerGetsNoPieces(t *testing.T) {
	c := dispersing(t, 1)
	wants := func(decided, tip message.Seq) bool {
		sampleTip(c, decided, tip)
		return c.WantsPiece(2, 1)
	}

	require.True(t, wants(200, 200))
	require.True(t, wants(320, 200))
	require.True(t, wants(340, 200), "release 0.4 may hold an interval more than it reports")
	require.False(t, wants(360, 200))
	require.False(t, wants(380, 350))
	require.True(t, wants(400, 380))
	require.True(t, wants(520, 380))
	require.True(t, wants(655, 380), "it has two intervals to close the gap")
	require.False(t, wants(656, 380))
}

// On fast links, a timeout's worth of blocks would fill the peer's window before it had closed the gap (spec P4, S5).
func TestPiecesResumeOnlyWithinAnS3Interval(t *testing.T) {
	c := rated(t, 4, 1)
	c.peers[2].least = msec
	sampleTip(c, 1000, 0)
	sampleTip(c, 1000, 0)

	for range 20 {
		c.now = c.now.Add(100 * msec)
		c.decided.Seq += 20
		c.onStatus(2, &message.Status{Tip: c.decided.Seq - 60})
		require.False(t, c.WantsPiece(2, 1))
	}
}

// Bodies above the newest one that came unasked are in flight, for a timeout and within the window (spec N9).
func TestBodiesInFlightAreNotMissed(t *testing.T) {
	for name, tc := range map[string]struct {
		header          message.Header
		passed          clock.Duration
		decided, missed message.Seq
	}{
		"a large body":          {message.Header{Seq: 20, PayloadSize: largeBytes}, 0, 50, 20},
		"a small body":          {message.Header{Seq: 20, PayloadSize: largeBytes - 1}, 0, 50, 50},
		"the same body, later":  {message.Header{Seq: 20, PayloadSize: largeBytes}, clock.Second, 50, 50},
		"the window has passed": {message.Header{Seq: 20, PayloadSize: largeBytes}, 0, 257, 257},
	} {
		c := rated(t, 4, 3)
		c.onStatus(1, &message.Status{Decided: tc.decided})
		c.onStatus(2, &message.Status{Decided: tc.decided})

		c.notePushed(&tc.header)
		c.now = c.now.Add(tc.passed)
		c.notePushed(&tc.header)

		require.Equal(t, tc.missed, c.missedTo(), name)
	}
}

// Ranges that bring nothing do not hold up the other pulls for ever, even if one is always awaited (spec N9).
func TestFruitlessRangesYieldToOtherPulls(t *testing.T) {
	c := rated(t, 4, 3)
	c.pullRanges()
	c.prefetch.notePull(1, 0, message.Point{Seq: 1}, c.now, 60*clock.Second)
	require.True(t, c.prefetching())

	c.now = c.now.Add(4 * c.timing.timeout())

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
		c := rated(t, 4, 3)
		a := &c.prefetch
		c.pullRanges()
		a.notePull(1, 0, message.Point{Seq: 1}, c.now, clock.Second)
		c.now = c.now.Add(clock.Second)
		a.notePull(1, 0, message.Point{Seq: 1}, c.now, clock.Second)
		c.now = c.now.Add(clock.Millisecond)
		c.onStatus(1, &message.Status{Decided: tc.missed})
		c.onStatus(2, &message.Status{Decided: tc.missed})
		if tc.answered {
			a.helped = c.now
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
		c := rated(t, 4, 3)
		a := &c.prefetch
		a.notePull(1, 0, message.Point{Seq: 1}, c.now, clock.Second)
		c.now = c.now.Add(clock.Second)
		a.notePull(1, message.Seq(retried), message.Point{Seq: 2}, c.now, clock.Second)
		c.now = c.now.Add(clock.Millisecond)

		a.noteAnswer(1, 0)
		a.helped = c.now

		require.Equal(t, open, countOpen(a.pullsTo(1)), "retry from %d", retried)
		require.False(t, a.expireRetries(c.now), "retry from %d", retried)
	}
}

package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// takeRecipients empties the output, and returns the members that were sent a message of a kind.
func takeRecipients(c *Core, k message.Kind) (list []int) {
	for _, o := range c.out.Send {
		if o.Msg.Kind() == k {
			list = append(list, int(o.To))
		}
	}
	c.out = Output{}
	return list
}

// Spec R2, T3: only a primary resigns for a mute backup, and only if its view has a decision and there is no backoff.
func TestWhoResignsForAMuteBackup(t *testing.T) {
	for name, tc := range map[string]struct {
		self, backoff     int
		decidedIn, target message.View
	}{
		"the primary":               {decidedIn: 4, target: 5},
		"a backup":                  {self: 1, decidedIn: 4, target: 4},
		"a primary with a backoff":  {backoff: 1, decidedIn: 4, target: 4},
		"a view without a decision": {decidedIn: 3, target: 4},
	} {
		c := rated(t, 4, tc.self)
		c.view, c.target, c.now = 4, 4, c.now.Add(leadTimeMin)
		c.timing.backoff, c.timing.decidedIn = tc.backoff, tc.decidedIn

		c.onStatus(2, &message.Status{Entered: 4, Target: 4, Mute: true})

		require.Equal(t, tc.target, c.target, name)
	}
}

// Spec S1, S3: a replica pulls only a NEW-VIEW that it may still enter, and asks a peer once in an interval.
func TestNewViewIsPulledSparingly(t *testing.T) {
	c := rated(t, 4, 3)
	c.leave(2, nil)
	pulls := func(entered message.View) int {
		c.onStatus(1, &message.Status{Entered: entered, Target: entered})
		return len(takeRecipients(c, message.KindFetchView))
	}
	require.Zero(t, pulls(1))
	require.Equal(t, 1, pulls(2))
	require.Zero(t, pulls(2))

	c.now = c.now.Add(c.timing.repeatInterval())
	require.Equal(t, 1, pulls(2))
}

// Spec S3: a VIEW-CHANGE is not repeated to a peer that has entered its view.
func TestViewChangeIsRepeatedOnlyToThoseWhoWait(t *testing.T) {
	c := rated(t, 4, 3)
	c.leave(1, nil)
	c.onStatus(1, &message.Status{Entered: 1, Target: 1})
	c.out = Output{}

	c.repeat()

	require.Equal(t, []int{0, 2}, takeRecipients(c, message.KindViewChange))
}

// The margin counts the members that have recently answered a ping.
func TestMarginFollowsPongs(t *testing.T) {
	c := rated(t, 4, 3)
	c.ping()
	require.EqualValues(t, -2, c.Status().Margin)

	for i := range 3 {
		c.onStatus(i, &message.Status{Echo: 1})
	}
	require.EqualValues(t, 1, c.Status().Margin)

	c.now = c.now.Add(3 * c.timing.floor)
	require.EqualValues(t, -2, c.Status().Margin)
}

// Spec T2: only the first pong for a recent ping is a sample of the round trip.
func TestWhichPongsAreSamples(t *testing.T) {
	for echo, want := range map[uint64]clock.Duration{20: msec, 19: 0, 18: 0, 21: 0} {
		x, p := timing{nonce: 20}, peer{echo: 19}
		x.pinged[20%pingsKept] = second(1)

		x.onPong(second(1).Add(msec), &p, echo)

		require.Equal(t, want, p.trip, "echo %d", echo)
	}
}

// Spec T1, T4: a primary's window is believed to end below the local one only while its statuses arrive and the local
// application is behind too.
func TestEndOfThePrimarysWindow(t *testing.T) {
	const own, primarys = 384, 256
	for name, tc := range map[string]struct {
		change func(c *Core, primary *peer)
		want   message.Seq
	}{
		"the primary is behind":     {func(*Core, *peer) {}, primarys},
		"it is ahead":               {func(_ *Core, p *peer) { p.status.Stable = 256 }, own},
		"its status is old":         {func(c *Core, _ *peer) { c.now = c.now.Add(c.timing.floor + 1) }, own},
		"it has sent none":          {func(c *Core, p *peer) { c.now, p.heard = clock.At(int64(c.timing.floor)), clock.Instant{} }, own},
		"all blocks are executed":   {func(c *Core, _ *peer) { c.decided.Seq = c.applied }, own},
		"the next block is recent":  {func(c *Core, _ *peer) { c.ownBlock(129).accepted = c.now }, own},
		"the next block is unknown": {func(c *Core, _ *peer) { clear(c.nodes) }, own},
	} {
		c := rated(t, 4, 3)
		c.low.Seq, c.applied, c.decided.Seq = 128, 128, 128
		decideSized(c, 1)
		c.onStatus(0, &message.Status{})

		tc.change(c, &c.peers[0])

		require.Equal(t, tc.want, c.primaryHigh(), name)
	}
}

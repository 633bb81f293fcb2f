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

package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec N9: only the primary's bodies suggest that more are in flight.
func TestWhoseBodiesDeferPulls(t *testing.T) {
	for from, pushed := range map[int]uint64{0: 1, 1: 0} {
		c := newSignedBackup(t)
		body, _ := c.host.Body(c.env.Root, parttest.Operation(1, 1, peers.LargeBytes))

		c.Step(c.env.Now, c.host.Verified(from, body))

		require.Equal(t, pushed, peek(c.pulls, "pulls", "pushed").Uint(), "from member %d", from)
	}
}

// Spec N9: a ping applies a timeout that has fallen to the outstanding ranges, so they are pulled again.
func TestPingShortensTheTimeoutsOfRanges(t *testing.T) {
	c := newSignedBackup(t)
	pass := func(d clock.Duration) {
		c.env.Now = c.env.Now.Add(d)
		c.onStatus(1, &message.Status{Decided: 100})
		c.onStatus(2, &message.Status{Decided: 100})
	}
	c.Measured(10*clock.Second, 0)
	pass(0)
	c.Output()
	pass(c.peers.RepeatInterval())
	c.pulls.OnTimer()
	c.Measured(0, 0)
	pass(clock.Second)
	before := c.env.Stats.Fetches

	c.ping()
	c.Output()

	require.Greater(t, c.env.Stats.Fetches, before)
}

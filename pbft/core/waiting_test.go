package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec T4: a waiting request is forwarded to all members only if it came from its client, and otherwise to the primary.
func TestWaitingRequestsGoToAllOrToThePrimary(t *testing.T) {
	c := rated(t, 4, 1)
	direct, relayed := addOpening(c, 1, true), addOpening(c, 2, false)
	addOpening(c, 3, true).block = 1
	c.out = Output{}

	c.forwardWaiting()

	require.Equal(t, []Outgoing{
		{All: true, Msg: &message.Requests{List: []message.Request{direct.req}}},
		{To: 0, Msg: &message.Requests{List: []message.Request{relayed.req}}},
	}, c.out.Send)
}

// Spec T4: a request that did not fit into the message does not count as forwarded, so it cannot make the primary late.
func TestOnlySentRequestsCountAsForwarded(t *testing.T) {
	c := rated(t, 4, 1)
	addObligations(c, 1, 2, flightBytesCold)

	c.forwardWaiting()

	require.Equal(t, c.now, c.pool.oldest().forwarded)
	require.Zero(t, c.pool.byAge.Back().Value.(*pending).forwarded)
}

// Spec T1: during a view change, the timer for forwarding starts with the first pending request.
func TestForwardTimerNeedsARequest(t *testing.T) {
	c := rated(t, 4, 3)
	c.leave(1, nil)
	c.armProgressTimer()
	c.now = c.now.Add(100 * msec)
	addOpening(c, 1, true)

	c.armProgressTimer()

	require.Equal(t, c.now.Add(c.timing.timeout()/2), c.timing.forwardAt)
}

// Spec T4: a block shows that the primary had capacity only if it is below the limits of requests and of bytes.
func TestFullBlocksShowNoCapacity(t *testing.T) {
	for _, tc := range []struct {
		requestsMax, bytes int
		unfilled           bool
	}{{2, 500, true}, {2, 501, false}, {1, 500, false}} {
		c := rated(t, 4, 1)
		c.cfg.BlockRequests, c.cfg.BlockBytes = tc.requestsMax, 1000

		c.noteUnfilled(sized(1, tc.bytes))

		require.Equal(t, tc.unfilled, c.timing.turnaround.unfilled == c.now, "%+v", tc)
	}
}

// Spec T4: the primary is to blame from when a canary is late until one is proposed in time. A canary that still waits
// is sent again, and no newer request takes its place.
func TestCanaries(t *testing.T) {
	const bound = 2 * clock.Second
	c := rated(t, 4, 1)
	ta := &c.timing.turnaround
	oldest, first := addOpening(c, 1, true), addOpening(c, 2, true)
	blamedAt := func(s int) bool {
		c.now = second(s)
		return c.checkCanary(oldest, bound)
	}
	require.False(t, blamedAt(2))
	require.Equal(t, first.key, ta.canary)

	newest := addOpening(c, 3, true)
	ta.capacitySince = second(3)
	require.False(t, blamedAt(3), "it was sent before the primary had capacity")
	require.Equal(t, first.key, ta.canary)
	require.True(t, blamedAt(4))

	c.pool.remove(first.key)
	require.True(t, blamedAt(5))
	require.Equal(t, newest.key, ta.canary)
	require.True(t, blamedAt(5), "the new canary has no outcome yet")

	newest.block = 1
	require.False(t, blamedAt(5))
}

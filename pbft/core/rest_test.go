package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// helping returns a flooded primary that has proposed its first blocks, while member 2 lags at the cluster's pace.
func helping(t *testing.T) *flooded {
	f := newFlooded(t, message.RequestBundle)
	f.peers[2].lag = lag{peerPace: 1, ownPace: 1}
	f.peers[2].answered = second(1000)
	f.order()
	return f
}

// A rest holds requests for a bounded time. An overdue one passes, and does not prolong the rest (spec B6).
func TestRestHoldsAllButOverdueRequests(t *testing.T) {
	f := helping(t)
	f.execute(60 * clock.Second)
	require.Zero(t, f.order())
	end := f.now.Add(f.timing.timeout() / 4)
	require.Equal(t, end, f.flow.Deadline())

	f.noteOverdue(3, f.add(message.RequestBundle))
	require.Equal(t, 2*message.BundleMax, f.order())

	f.now = end
	require.Greater(t, f.order(), 2*message.BundleMax)
}

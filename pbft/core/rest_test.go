package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// trail lets a second pass. Member 2 then answers a ping, and reports that it is three blocks behind.
func (f *flooded) trail() {
	f.wait(clock.Second)
	f.peers.OnStatus(2, &message.Status{Tip: f.env.Decided().Seq - 3, Echo: 1})
}

// helping returns a flooded primary that has proposed its first blocks, while member 2 lags at the cluster's pace.
func helping(t *testing.T) *flooded {
	f := newFlooded(t, message.RequestBundle)
	f.host.Decide(f.operation(1, 0))
	for range 2 {
		f.host.Decide(f.operation(1, 0))
		f.trail()
	}
	f.host.ExecuteDecided()
	require.True(t, f.peers.VoterNeedsRest())
	f.order()
	return f
}

// A rest holds requests for a bounded time. An overdue one passes, and does not prolong the rest (spec B6).
func TestRestHoldsAllButOverdueRequests(t *testing.T) {
	f := helping(t)
	for range 60 {
		f.trail()
	}
	f.execute(0)
	require.Zero(t, f.order())
	end := f.env.Now.Add(f.peers.Timeout() / 4)
	require.Equal(t, end, f.flow.Deadline())

	f.reportOverdue(3, f.bundle())
	require.Equal(t, 2*message.BundleMax, f.order())

	f.env.AdvanceClock(end)
	require.Greater(t, f.order(), 2*message.BundleMax)
}

package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/pool"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec T12: a primary whose pending requests are all held tries again soon.
func TestHeldRequestsSetATimer(t *testing.T) {
	const greedy, modest = 0, 1
	c := newProposer(t, 4, 0)
	n := c.host.Decide(c.operation(greedy, 0), c.operation(modest, 0))
	c.Output()
	c.ExecutedIn(c.env.Now, Executed{Seq: n.Point().Seq}, Times{Requests: []clock.Duration{800 * clock.Millisecond, clock.Millisecond}})
	c.pool.Restart(false) // as on entering a view
	c.submit(c.operation(greedy, 0))
	c.propose() // that block occupies the executor
	c.submit(c.operation(greedy, 0))
	c.Tick(c.env.Now)

	out := c.Output()

	require.Equal(t, c.env.Now.Add(share.Linger), out.Deadline)
}

// Spec T10: before a decided opening is executed, only its client's operations may be proposed. Their number is
// bounded, but an overdue one is always admitted.
func TestOperationsOfAnUnexecutedOpening(t *testing.T) {
	c := newSignedCore(t, parttest.Options{N: 4, Self: 0, Level: 0}, nil)
	c.host.Decide(message.Request{Type: message.RequestOpen, Client: message.PublicKey{1}, Number: 1})

	c.submit(parttest.Operation(2, 1, 0))
	require.Zero(t, c.Pooled())

	for i := range uint64(pool.EarlyMax + 1) {
		c.submit(parttest.Operation(1, i+1, 0))
	}
	require.Equal(t, pool.EarlyMax, c.Pooled())

	c.reportOverdue(3, parttest.Operation(1, pool.EarlyMax+1, 0))
	require.Equal(t, pool.EarlyMax+1, c.Pooled())

	for i := range uint64(pool.EarlyMax) {
		c.submit(parttest.Operation(2, i+2, 0))
	}
	f := c.Footprint()
	require.Equal(t, 2*pool.EarlyMax+1, f.Early)
	require.NoError(t, f.Within(Config{}, 4), "requests without an opening have their own limit")
}

// Spec V8: a replica pings sooner only while it waits to stop, and after it has resigned.
func TestRetiredPrimaryPingsSooner(t *testing.T) {
	backup := newSignedCore(t, parttest.Options{N: 4, Self: 3, Level: 0}, nil)
	usual := backup.statusAt
	backup.Output()
	require.Equal(t, usual, backup.statusAt)

	c := newSignedCore(t, parttest.Options{N: 4, Self: 0, Level: 0}, nil)
	usual = c.statusAt
	c.Retire(c.env.Now)
	c.Output()
	require.Equal(t, usual, c.statusAt)

	c.Output()
	require.True(t, c.statusAt.Before(usual))
}

// Spec C8: a primary that has halted proposes no filler.
func TestHaltedPrimaryFillsNothing(t *testing.T) {
	c := newProposer(t, 4, 0)
	c.host.Receive(1, c.host.Cert(message.Point{Seq: 1, Chain: message.Digest{1}})) // a fork
	require.True(t, c.env.Halted())
	require.True(t, c.env.Leads() && !c.env.Muted() && c.env.WindowOpen(), "nothing else forbids a proposal")

	c.Fill(c.env.Top()+1, new(c.operation(0, 0)))

	require.Zero(t, c.proposedBlocks())
}

package pacemaker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/pool"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// handoverFixture is a pacemaker with a real kernel and an empty pool.
type handoverFixture struct {
	*Pacemaker

	replica *parttest.Replica
}

// newHandoverFixture returns the pacemaker of a member of a new cluster of four, in which member 0 is the primary.
func newHandoverFixture(t *testing.T, self int) *handoverFixture {
	t.Helper()
	r := parttest.Start(t, parttest.Options{N: 4, Self: self})
	table := peers.New(r.Env, nil)
	pending := pool.New(r.Env, table, pool.Config{}, nil)
	c := New(r.Env, table, pending, TermFloors*r.Floor, kernel.Start{Bootstrap: true}, nil)
	r.Hook.Policy = handoverNotices{pacemaker: c}
	return &handoverFixture{Pacemaker: c, replica: r}
}

// handoverNotices tells a pacemaker of the views that its kernel leaves and enters.
type handoverNotices struct {
	parttest.Silent

	pacemaker *Pacemaker
}

func (n handoverNotices) Leaving(why *message.Leave) { n.pacemaker.OnLeaving(why) }
func (n handoverNotices) Retargeted()                { n.pacemaker.Restart() }

func (n handoverNotices) Entered(bool) {
	n.pacemaker.Restart()
	n.pacemaker.OnEntered()
}

func (c *handoverFixture) receiveStatus(from int, m *message.Status) {
	c.OnStatus(from, m)
	c.peers.OnStatus(from, m)
}

// receiveChange delivers a copy of m as a member's VIEW-CHANGE. It does nothing for nil.
func (c *handoverFixture) receiveChange(from int, m *message.ViewChange) {
	if m == nil {
		return
	}
	signed := *m
	signed.Signer = message.ReplicaID(from)
	c.replica.Receive(from, &signed)
}

// pullBodies gives the kernel the blocks from the root to its base, without a decision.
func (c *handoverFixture) pullBodies(bodies ...*message.Body) {
	answer := &message.Blocks{From: c.Root}
	for _, b := range bodies {
		answer.Blocks = append(answer.Blocks, message.BlockData{Header: b.Header, Raw: b.Raw})
	}
	c.Actions.Pulled(c.replica.Verified(0, answer), func(*message.Blocks, message.Point) bool { return true })
	c.replica.Kernel.Advance()
	require.Equal(c.replica.T, c.Base().Seq, c.Held())
}

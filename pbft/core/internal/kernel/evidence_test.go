package kernel_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// invalidChain is member 3 of seven. It knows two headers of the entered view, of which the second names an invalid payload.
type invalidChain struct {
	*parttest.Replica

	parent, invalid message.Point
	body            *message.Body // of invalid
}

func newInvalidChain(t *testing.T) *invalidChain {
	c := &invalidChain{Replica: parttest.Start(t, parttest.Options{N: 7, Self: 3})}
	c.parent = c.learnChain(c.Root, 1)
	h := message.Header{Seq: 2, PayloadKind: message.PayloadBatch}
	raw := []byte("no batch")
	h.SetPayload(raw)
	c.invalid = message.Point{Seq: 2, Chain: c.parent.Chain.Extend(h.Digest())}
	c.body = &message.Body{Parent: c.parent.Chain, Header: h, Raw: raw}
	c.Receive(0, &message.PrePrepare{Parent: c.parent.Chain, Header: h})
	return c
}

// learnChain gives the kernel valid blocks above from, and returns the point of the last.
func (c *invalidChain) learnChain(from message.Point, count int) message.Point {
	m, end := c.Chain(from, count, 0)
	c.Learn(m)
	return end
}

func (c *invalidChain) prepareBlock() {
	c.PrepareBy(c.invalid, 0)
	c.Receive(0, c.body)
}

// prepareParent has the primary sign only the parent. A quorum of backups puts the block on the local chain.
func (c *invalidChain) prepareParent() {
	c.PrepareBy(c.parent, 0)
	c.PrepareBy(c.invalid, 1, 2, 4, 5, 6)
	require.Equal(c.T, c.invalid, c.Point(2))
	c.Receive(0, c.body)
}

// prepareSibling has the primary sign another block of the same height.
func (c *invalidChain) prepareSibling() {
	c.PrepareBy(c.learnChain(c.parent, 1), 0)
	c.Receive(0, c.body)
}

// prepareInNextView has the next primary sign the block. The kernel keeps the block only as the base, and checks it only
// when a PREPARE appends it. So the local chain first moves to a fork, and from there back to the parent.
func (c *invalidChain) prepareInNextView() {
	c.Receive(0, c.body)
	c.EnterAt(1, c.FirstViewCert(c.invalid))
	c.PrepareBy(c.learnChain(c.Root, 2), 0, 2, 4, 5, 6)
	c.Receive(0, c.Cert(c.parent))
	require.Equal(c.T, c.parent.Seq, c.Top())
	c.PrepareBy(c.invalid, 1)
	require.Equal(c.T, c.invalid, c.Point(2))
}

// Spec E1: an invalid payload convicts the primary only if the block is of its view and its PREPARE covers the block.
// Peers would refuse any other evidence.
func TestInvalidPayloadNeedsThePrimarysSignature(t *testing.T) {
	for name, tc := range map[string]struct {
		play     func(*invalidChain)
		convicts int
	}{
		"a covered block":            {play: (*invalidChain).prepareBlock, convicts: 1},
		"a block above the PREPARE":  {play: (*invalidChain).prepareParent},
		"a block on another chain":   {play: (*invalidChain).prepareSibling},
		"a block of an earlier view": {play: (*invalidChain).prepareInNextView},
	} {
		c := newInvalidChain(t)

		tc.play(c)

		require.Len(t, c.Kernel.Drain().Evidence, tc.convicts, name)
	}
}

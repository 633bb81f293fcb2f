package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec E1: an invalid payload convicts the primary only if the block is of its view and its PREPARE covers the block.
// Peers would refuse any other evidence.
func TestInvalidPayloadNeedsThePrimarysSignature(t *testing.T) {
	for name, tc := range map[string]struct {
		view     message.View
		prepared message.Seq
		aside    bool // the PREPARE is for another block of the same height
		convicts int
	}{
		"a covered block":            {view: 4, prepared: 2, convicts: 1},
		"a block above the PREPARE":  {view: 4, prepared: 1},
		"a block on another chain":   {view: 4, prepared: 2, aside: true},
		"a block of an earlier view": {view: 3, prepared: 2},
	} {
		c := rated(t, 4, 3)
		c.view, c.target = 4, 4
		parent := c.learn(c.decided.Chain, &message.Header{Seq: 1})
		n := c.learn(parent.point.Chain, &message.Header{View: tc.view, Seq: 2})
		n.invalid = []byte("no batch")
		c.switchChain(n.point)
		if tc.aside {
			c.switchChain(c.learn(parent.point.Chain, &message.Header{View: 4, Seq: 2, PayloadSize: 1}).point)
		}
		c.prepares.ballots[0].on = vote{view: 4, at: c.ownPoint(tc.prepared), sig: []byte{1}}

		c.checkPayload(n)

		require.Len(t, c.out.Evidence, tc.convicts, name)
	}
}

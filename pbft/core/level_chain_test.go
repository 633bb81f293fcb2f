package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec F5: only a request for the next feature level begins it, and only if the replica has the block's body.
func TestWhichUnexecutedBlockBeginsALevel(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(c *Core, n *node)
		begun  bool
	}{
		"the next level":      {func(*Core, *node) {}, true},
		"a later level":       {func(_ *Core, n *node) { n.payload.Requests[0].Awaited = 2 }, false},
		"an operation":        {func(_ *Core, n *node) { n.payload.Requests[0].Type = message.RequestOperation }, false},
		"a missing body":      {func(_ *Core, n *node) { n.payload = nil }, false},
		"a block below a gap": {func(c *Core, n *node) { delete(c.own, n.point.Seq) }, false},
	} {
		c := rated(t, 4, 3)
		n := c.learn(c.decided.Chain, &message.Header{Seq: 1, PayloadKind: message.PayloadBatch + 1})
		n.payload = &message.Payload{Requests: []message.Request{{Type: message.RequestLevel, Awaited: 1}}}
		c.grow([]*node{n})

		tc.change(c, n)

		require.Equal(t, tc.begun, c.hasLevel(1, 1), name)
	}
}

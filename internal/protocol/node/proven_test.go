package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec X7: a block is proven once its output is written and synced, whatever outputs without blocks follow.
func TestBlockIsProvenAfterTheSync(t *testing.T) {
	var p node.Proven
	p.Take(&core.Output{Execute: []core.Decided{{Point: message.Point{Seq: 1}}}})
	p.Take(&core.Output{})

	p.Write()
	require.False(t, p.Covers(1))

	p.Synced()
	require.True(t, p.Covers(1))
}

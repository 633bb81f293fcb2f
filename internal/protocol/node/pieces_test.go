package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec P4.
func TestPiecesStayWithinTheReceiversWindow(t *testing.T) {
	r := start(t, genesis(1, 1, 1, 1), 1)
	r.receive(2, &message.Status{Stable: 2, Decided: 6})
	receivers := func(s message.Seq) []message.ReplicaID {
		r.receive(0, dispersal.Split(r.door.Members(), &message.Body{Header: message.Header{Seq: s}})[0].Piece)
		return r.Pieces(r.now).Forward[0].To
	}
	require.Equal(t, []message.ReplicaID{2, 3}, receivers(6))
	require.Equal(t, []message.ReplicaID{2}, receivers(7))
	require.Empty(t, receivers(9))
	require.Equal(t, 64, r.PieceBytes(), "it keeps only the first")
}

// A job may end after its view or its epoch (spec P3).
func TestInvalidPiecesCountOnlyInTheirView(t *testing.T) {
	r := start(t, genesis(1, 1, 1, 1), 1)
	r.InvalidPieces(r.now, &dispersal.Job{View: 4})
	r.InvalidPieces(r.now, &dispersal.Job{Epoch: 1})
	require.False(t, r.Core().Status().Suspected)
	r.InvalidPieces(r.now, &dispersal.Job{})
	r.InvalidPieces(r.now, &dispersal.Job{})
	require.True(t, r.Core().Status().Suspected)
	require.EqualValues(t, 1, r.Core().Status().Stats.Suspects)
}

// Spec P4.
func TestDecisionResumesForwarding(t *testing.T) {
	small := func(cfg *node.Config, _ *core.Restored) { cfg.Core.WindowBytes, cfg.Core.BlockBytes = 500, 500 }
	g := genesis(1, 1, 1, 1)
	quorum := []*replica{start(t, g, 0), start(t, g, 1, small), start(t, g, 2)}
	forwards := func(s message.Seq) bool {
		r := quorum[1]
		r.receive(0, dispersal.Split(r.door.Members(), &message.Body{Header: message.Header{Seq: s}, Raw: make([]byte, 2000)})[0].Piece)
		return len(r.Pieces(r.now).Forward) > 0
	}
	require.True(t, forwards(3))
	require.False(t, forwards(4))

	for turn := range 3 * len(quorum) {
		from := turn % len(quorum)
		sent, _ := quorum[from].turn(node.Input{Fill: 1})
		for _, m := range sent {
			quorum[(from+1)%3].receive(message.ReplicaID(from), m)
			quorum[(from+2)%3].receive(message.ReplicaID(from), m)
		}
	}
	require.True(t, forwards(5))
}

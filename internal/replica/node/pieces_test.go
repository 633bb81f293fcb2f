package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dispersal"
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
	r.InvalidPieces(r.now, &dispersal.Job{Rank: message.Rank{View: 4}})
	r.InvalidPieces(r.now, &dispersal.Job{Rank: message.Rank{Epoch: 1}})
	require.False(t, r.Core().Status().Suspected)
	r.InvalidPieces(r.now, &dispersal.Job{})
	r.InvalidPieces(r.now, &dispersal.Job{})
	require.True(t, r.Core().Status().Suspected)
	require.EqualValues(t, 1, r.Core().Status().Stats.Suspects)
}

package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The next primary is not suspected for the pieces of this one (spec P3).
func TestInvalidPiecesEndWithTheirView(t *testing.T) {
	c := newSignedCore(t, parttest.Options{N: 7, Self: 2, Level: message.PieceLevel}, nil)
	c.InvalidPieces(c.env.Now, 0, 0)
	require.True(t, c.pacemaker.Progress().Suspected)

	c.env.Actions.Leave(1, nil)

	require.False(t, c.pacemaker.Progress().Suspected)
}

// Invalid pieces cause one SUSPECT, and only if they are of the target view of a replica that takes part (spec P3, R2).
func TestWhichInvalidPiecesCount(t *testing.T) {
	for name, tc := range map[string]struct {
		epoch    message.Epoch
		view     message.View
		newcomer bool
		suspects uint64
	}{
		"the target view": {suspects: 1},
		"another view":    {view: 1},
		"another epoch":   {epoch: 1},
		"a newcomer":      {newcomer: true},
	} {
		c := newSignedCore(t, parttest.Options{N: 7, Self: 2, Level: message.PieceLevel}, func(r *Restored) { r.Newcomer = tc.newcomer })

		c.InvalidPieces(c.env.Now, tc.epoch, tc.view)
		c.InvalidPieces(c.env.Now, tc.epoch, tc.view)

		require.Equal(t, tc.suspects, c.env.Stats.Suspects, name)
		require.Equal(t, tc.suspects > 0, c.pacemaker.Progress().Suspected, name)
	}
}

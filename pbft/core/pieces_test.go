package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The next primary is not suspected for the pieces of this one (spec P3).
func TestInvalidPiecesEndWithTheirView(t *testing.T) {
	c := dispersing(t, 2)
	c.InvalidPieces(c.now, 0, 0)
	require.True(t, c.suspects())

	c.leave(1, nil)

	require.False(t, c.suspects())
}

// Invalid pieces cause one SUSPECT, and only if they are of the target view of a replica that takes part (spec P3, R2).
func TestWhichInvalidPiecesCount(t *testing.T) {
	for name, tc := range map[string]struct {
		epoch    message.Epoch
		view     message.View
		role     role
		suspects uint64
	}{
		"the target view": {suspects: 1},
		"another view":    {view: 1},
		"another epoch":   {epoch: 1},
		"a newcomer":      {role: roleNewcomer},
	} {
		c := dispersing(t, 2)
		c.mode.role = tc.role

		c.InvalidPieces(c.now, tc.epoch, tc.view)
		c.InvalidPieces(c.now, tc.epoch, tc.view)

		require.Equal(t, tc.suspects, c.stats.Suspects, name)
	}
}

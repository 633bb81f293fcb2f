package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The next primary is not suspected for the pieces of this one (spec P3).
func TestInvalidPiecesEndWithTheirView(t *testing.T) {
	c := dispersing(t, 2)
	c.InvalidPieces(c.now, 0, 0)
	require.True(t, c.suspects())

	c.leave(1, nil)

	require.False(t, c.suspects())
}

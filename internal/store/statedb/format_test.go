package statedb

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"
)

// Databases of release 0.5 have these keys for the pieces of a meta and for the markers, so they must never change.
func TestFormatOfLevelThree(t *testing.T) {
	f := newFixture(t)
	number := func(n byte) string { return string([]byte{7: n}) }
	stored := func(key string) []byte {
		value, err := f.stored([]byte(key))
		require.NoError(t, err)
		return value
	}

	f.setPieces(7, append(make([]byte, 256<<10), "end"...))
	require.NoError(t, f.EndBlock(8, nil, true))
	require.NoError(t, f.Sync())

	require.Equal(t, "end", string(stored("n"+number(7)+number(1))))
	require.Equal(t, number(2), string(stored("o"+number(7))))
	sum := sha256.Sum256(stored("p"))
	markers, err := f.markers()
	require.NoError(t, err)
	require.Equal(t, []string{"q", "q" + string(sum[:16])}, markers)
}

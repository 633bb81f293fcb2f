package quorum_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// Members without power change no threshold, and their votes move no point (spec G2).
func TestObserversCountInNoThreshold(t *testing.T) {
	_, err := quorum.WithObservers([]uint64{0, 0})
	require.ErrorIs(t, err, quorum.ErrZeroPower)
	rapid.Check(t, func(t *rapid.T) {
		powers := append(rapid.SliceOfN(rapid.Uint64Range(0, 2), 0, 8).Draw(t, "powers"), 1, 0)
		all, err := quorum.WithObservers(powers)
		require.NoError(t, err)
		voters, err := quorum.New(slices.DeleteFunc(slices.Clone(powers), func(p uint64) bool { return p == 0 }))
		require.NoError(t, err)
		require.Equal(t, []uint64{voters.Quorum(), voters.Weak()}, []uint64{all.Quorum(), all.Weak()})

		with, without := quorum.NewVotes(all, all.Quorum()), quorum.NewVotes(all, all.Quorum())
		for range 30 {
			i, value := rapid.IntRange(0, len(powers)-1).Draw(t, "member"), rapid.Uint64Range(0, 9).Draw(t, "value")
			with.Record(i, value)
			if powers[i] > 0 {
				without.Set(i, with.Value(i))
			}
			require.Equal(t, without.Point(), with.Point())
		}
	})
}

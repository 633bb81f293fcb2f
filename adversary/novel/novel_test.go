package novel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// A search is determined by its seed, and goes on finding new changes.
func TestSearch(t *testing.T) {
	longtest.Slow(t)
	one, two := New(1, sim.Options{}), New(1, sim.Options{})
	for i := range longtest.Pick(5, 20) {
		r := one.Next()
		require.Nil(t, r.Failure, "run %d: %s", i, r.Scenario.TOML())
		require.Equal(t, r.Hash, two.Next().Hash)
	}
	require.Equal(t, one.Seen.Len(), two.Seen.Len())
	require.Greater(t, one.Seen.Len(), 100)
}

// Running a scenario a second time shows nothing new.
func TestSeen(t *testing.T) {
	s := NewSeen()
	sc := sim.Generate(sim.Seed(1), sim.Options{})
	first := sim.Play(sc, s.Watch())
	require.Equal(t, s.Len(), s.Fresh())
	require.Greater(t, s.Fresh(), 10)
	require.Equal(t, first.Hash, sim.Play(sc, s.Watch()).Hash, "watching changes nothing")
	require.Zero(t, s.Fresh())
	require.Equal(t, first.Hash, sim.Play(sc).Hash)
}

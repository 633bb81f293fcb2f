package sim_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Only clients are made distant, even when twins shift their numbers, and runs with distant clients complete every
// operation.
func TestFarClients(t *testing.T) {
	twins := 0
	for seed := uint64(1); seed <= longtest.Pick[uint64](5, 40); seed++ {
		sc := sim.Generate(sim.Seed(seed), sim.Options{Only: []string{"delay", "twin"}})
		require.Len(t, sc.Rules, 2)
		require.Equal(t, sc.Rules[0].From, sc.Rules[1].To)
		first := sc.Replicas + len(sc.Twins)
		require.Equal(t, first, slices.Min(sc.Rules[0].From))
		require.Less(t, slices.Max(sc.Rules[0].From), first+sc.Clients)
		twins += len(sc.Twins)
		require.Nil(t, sim.Play(sc).Failure, "seed %d", seed)
	}
	require.Positive(t, twins)
}

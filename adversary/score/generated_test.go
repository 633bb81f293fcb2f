package score

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Generated scenarios must be valid, because an invalid one fails and would count as finding the bug.
func TestStrategiesMakeWorlds(t *testing.T) {
	longtest.Slow(t)
	for name, scenario := range map[string]func(sim.Source, sim.Options) sim.Scenario{
		"random": random, "medley": medley, "mutate": mutated, "edges": edges, "states": states,
		"programs": programs, "reads": reading, "levels": levels, "clients": clients,
		"homes": homes, "watches": watches, "plans": plans, "dispersal": dispersal, "budgets": budgets, "goals": goals,
	} {
		for seed := range longtest.Pick[uint64](100, 1000) {
			s := scenario(sim.Seed(seed), sim.Options{})
			require.NoError(t, s.Validate(), "%s %d", name, seed)
		}
	}
}

//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// A member that attacks state transfer finds the seeded bugs that let it reach its goal (spec C5, C7, G9).
func TestSeededMisleading(t *testing.T) {
	t.Cleanup(func() { bug.Set() })
	for _, c := range []struct{ id, goal, oracle string }{{"M420", "starve-latecomer", "I13"}, {"M422", "forge-past", "C7"}} {
		bug.Set(c.id)
		var r *sim.Result
		for seed := uint64(1); r == nil || r.Failure == nil; seed++ {
			require.Less(t, seed, uint64(50), c.id)
			r = sim.RunSeed(seed, sim.Options{Only: []string{c.goal}})
		}
		require.Equal(t, c.oracle, r.Failure.Oracle, c.id)
	}
}

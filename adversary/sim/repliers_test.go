package sim_test

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

var preferSeeds = flag.Uint64("prefer-seeds", 0, "the number of seeds of TestPreferences; 0 runs the default range")

// All checks hold when clients state preferences, with all other faults and with changes of members (spec H1, H2).
func TestPreferences(t *testing.T) {
	for seed := range max(*preferSeeds, longtest.Pick[uint64](4, 40)) {
		with := []string{"prefer"}
		if seed%4 == 3 {
			with = append(with, "members")
		}
		require.Nil(t, sim.Play(sim.Generate(sim.Seed(seed), sim.Options{With: with})).Failure, "seed %d", seed)
	}
}

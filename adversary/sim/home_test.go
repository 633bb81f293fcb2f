package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// All checks hold when clients trust correct replicas (spec H5, H6, H7, H8).
func TestHomes(t *testing.T) {
	for seed := range longtest.Pick[uint64](4, 24) {
		with := []string{"home", "prefer", []string{"reads", "members", "flip", "power"}[seed%4]}
		require.Nil(t, sim.RunSeed(seed, sim.Options{With: with}).Failure, "seed %d with %v", seed, with)
	}
}

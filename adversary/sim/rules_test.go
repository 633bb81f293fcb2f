package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// This file tests that the generator's general rules reach the states for which they exist.

func TestUsersCallEveryMethod(t *testing.T) {
	search(t, sim.Options{Replicas: 4, Only: []string{"calls", "wrap", "loss"}},
		"operation canceled before it was sent", "operation canceled with an unknown outcome", "request delivered after a definite error",
		"client closed with outstanding operations", "request refused by a link of its client", "opening with an old nonce refused")
}

func TestWindowsWrap(t *testing.T) {
	search(t, sim.Options{Replicas: 4, Only: []string{"wrap"}}, "request number a whole window ahead", "window of request numbers wrapped")
}

func TestRealLogMeetsFailures(t *testing.T) {
	search(t, sim.Options{Replicas: 4, Only: []string{"real-log", "crash"}}, "real log opened after a failure")
}

func TestSnapshotIsInstalledDuringAViewChange(t *testing.T) {
	longtest.Only(t)
	const runs = 30
	reached := 0

	for seed := uint64(1); seed <= runs; seed++ {
		r := sim.RunSeed(seed, sim.Options{Replicas: 4, With: []string{"keep"}})
		require.Nil(t, r.Failure, "seed %d", seed)
		if r.Marks["snapshot installed during a view change"] > 0 {
			reached++
		}
	}

	require.GreaterOrEqual(t, reached, runs/10)
}

// A heavy voter, or one whose application has a bug, can use up the faulty power that the cluster tolerates.
func TestMostAccomplicesAreDrawn(t *testing.T) {
	const runs = 50
	pairs := 0

	for seed := uint64(1); seed <= runs; seed++ {
		sc := sim.Generate(sim.Seed(seed), including("accomplice"))
		require.NoError(t, sc.Validate(), "seed %d", seed)
		if len(sc.Byzantine) >= 2 {
			pairs++
		}
	}

	require.GreaterOrEqual(t, pairs, runs*8/10)
	small := sim.Options{Replicas: 4, With: []string{"accomplice"}}
	require.ErrorContains(t, small.Validate(), "at least 5 replicas")
}

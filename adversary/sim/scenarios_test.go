package sim_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// The scenario of a seed changes with the generator. A test therefore either saves the scenario that it needs, or
// searches for the states that it needs.

// saved returns the scenario of a file in testdata.
func saved(t *testing.T, name string) sim.Scenario {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name+".toml"))
	require.NoError(t, err)
	sc, err := sim.ParseScenario(text)
	require.NoError(t, err)
	return sc
}

// search runs generated scenarios until they have reached all the marks. Every run must pass.
func search(t *testing.T, o sim.Options, marks ...string) {
	t.Helper()
	const runsMax = 1000
	runsMin := longtest.Pick[uint64](2, 30)
	missing := slices.Clone(marks)

	for seed := uint64(1); seed <= runsMin || len(missing) > 0 && seed <= runsMax; seed++ {
		r := sim.RunSeed(seed, o)
		require.Nil(t, r.Failure, "seed %d with %+v", seed, o)
		missing = slices.DeleteFunc(missing, func(mark string) bool { return r.Marks[mark] > 0 })
	}

	require.Empty(t, missing, "never reached with %+v", o)
}

// including returns the options that add kinds of faults to every run.
func including(kinds ...string) sim.Options { return sim.Options{With: kinds} }

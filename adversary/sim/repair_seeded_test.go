//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// The invariants catch votes that depend on lost blocks (spec R2).
func TestSeededRepair(t *testing.T) {
	t.Cleanup(func() { bug.Set() })
	for _, id := range []string{"M159", "M160"} {
		bug.Set(id)
		tally := sim.Campaign{From: 1, To: 50, Workers: 2, Options: sim.Options{Only: []string{"lost-blocks"}}}.Run()
		require.NotEmpty(t, tally.Failures, id)
		require.Equal(t, "R2", tally.Failures[0].Oracle, id)
	}
}

// A replica that withholds random kinds of messages finds compaction for a snapshot that nobody can download (spec C5).
func TestSeededOmissions(t *testing.T) {
	t.Cleanup(func() { bug.Set() })
	bug.Set("M607")
	options := sim.Options{Only: []string{"keep", "liar"}, Behaviours: []string{"omit"}}

	for seed := range uint64(300) {
		if failure := sim.Play(sim.Generate(sim.Seed(seed), options)).Failure; failure != nil {
			require.Equal(t, "C5", failure.Oracle, "seed %d", seed)
			return
		}
	}

	t.Fatal("no run finds the bug")
}

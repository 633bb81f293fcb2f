//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// The simulator finds the seeded bugs of the budget, through the invariants that they break.
func TestSeededBudgets(t *testing.T) {
	t.Cleanup(func() { bug.Set() })
	generated := func(with string) func(uint64) *sim.Result {
		return func(seed uint64) *sim.Result { return sim.RunSeed(seed, sim.Options{Only: []string{"budget", with}}) }
	}
	directed := func(sc sim.Scenario) func(uint64) *sim.Result {
		return func(seed uint64) *sim.Result { return sim.Run(sim.Seed(seed), sc) }
	}
	for _, tc := range []struct {
		bug, oracle string
		run         func(seed uint64) *sim.Result
	}{
		{"M580", "I10", generated("liar")},
		{"M581", "I3", generated("bundle")},
		{"M582", "I10|I13", directed(forgetful())},
		{"M583", "I10|I13", directed(forgetful())},
		{"M584", "I2|I9|halt", directed(restarting())},
		{"M585", "X14", generated("crowd")},
		{"M586", "I13", directed(spent())},
	} {
		t.Run(tc.bug, func(t *testing.T) {
			bug.Set(tc.bug)
			for seed := uint64(1); seed <= 50; seed++ {
				if f := tc.run(seed).Failure; f != nil {
					t.Log("found by seed", seed, f)
					require.Regexp(t, tc.oracle, f.Oracle)
					return
				}
			}
			t.Error("not found")
		})
	}
}

func TestSeededBacklogs(t *testing.T) {
	t.Cleanup(func() { bug.Set() })
	bug.Set("M587")
	require.True(t, claimedLagMatters(t))

	bug.Set("M588")
	_, backlog := floodOverdue()
	require.Greater(t, backlog, backlogMost)
}

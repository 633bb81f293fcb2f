//go:build twothirds_bug

package shrink_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// Failures caused by seeded bugs shrink to timelines that fit on a page.
func TestSeededBugs(t *testing.T) {
	defer bug.Set()
	for _, id := range []string{"M02", "M15", "M16", "M24", "M32", "M40"} {
		t.Run(id, func(t *testing.T) {
			bug.Set(id)
			text, err := os.ReadFile("testdata/" + id + ".toml")
			require.NoError(t, err)
			sc, err := sim.ParseScenario(text)
			require.NoError(t, err)

			r := shrink.Run(failing(t, sc), shrink.Options{Plays: 3000})
			require.NotNil(t, r.Failure)
			t.Logf("%d events to %d in %d runs and %v: %v", r.Before, r.Events, r.Plays, r.Elapsed, r.Failure)
			require.True(t, r.Minimal)
			require.LessOrEqual(t, r.Events, 12)
			require.Equal(t, r.Hash, sim.Play(r.Scenario).Hash)

			bug.Set()
			require.Nil(t, sim.Play(r.Scenario).Failure, "the result must fail only with the seeded bug")
		})
	}
}

// failing returns the scenario with the first schedule that fails. It passes over convictions of correct replicas (I17):
// the shrinker keeps the invariant, and a conviction needs the messages of a whole view change and of a witness.
func failing(t *testing.T, sc sim.Scenario) sim.Scenario {
	for range 200 {
		if f := sim.Play(sc).Failure; f != nil && f.Oracle != "I17" {
			return sc
		}
		sc.Seed++
	}
	t.Fatal("no schedule fails")
	return sc
}

//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// Generated scenarios find the seeded bugs of dispersal, through the invariants that they break. M544 and M545 only
// cause pulls, which no invariant forbids.
func TestSeededDispersal(t *testing.T) {
	t.Cleanup(func() { bug.Set() })
	for id, oracle := range map[string]string{
		"M540": "P3", "M541": "P3|I18", "M542": "P3", "M543": "P4", "M546": "I18", "M547": "P3", "M560": "P4", "M561": "P4", "M562": "P3", "M563": "P3|T8",
	} {
		t.Run(id, func(t *testing.T) {
			bug.Set(id)
			o := sim.Options{Only: []string{"dispersal", "liar"}, Decisions: 8}
			if id == "M562" {
				o.With = []string{"members"}
			}
			for seed := uint64(1); seed <= 200; seed++ {
				if f := sim.RunSeed(seed, o).Failure; f != nil {
					require.Regexp(t, oracle, f.Oracle, "%v", f)
					t.Log("found by seed", seed)
					return
				}
			}
			t.Error("not found")
		})
	}
}

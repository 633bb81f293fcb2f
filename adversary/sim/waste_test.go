package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDefaultSearchDrawsGreedAndWaste(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(2000) {
		sc := Generate(Seed(seed), Options{})
		for _, f := range sc.Floods {
			drawn[string(f.Kind)] = true
			if f.Kind == FloodBundles && f.Overdue {
				drawn["overdue bundles"] = true
			}
		}
		for _, l := range sc.Byzantine {
			drawn[l.Behaviour] = true
		}
	}
	for _, want := range []string{"bundles", "overdue bundles", "queries", "reads", "pause-others", "compose(resign,forged-requests)"} {
		require.True(t, drawn[want], want)
	}
}

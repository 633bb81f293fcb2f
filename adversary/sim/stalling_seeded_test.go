//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// A primary that tries to keep its seat finds the seeded bugs that let it delay a change of members (spec T8, G5).
func TestSeededStalls(t *testing.T) {
	t.Cleanup(func() { bug.Set() })
	for _, id := range []string{"M590", "M591"} {
		bug.Set(id)
		seed := uint64(1)
		for ; sim.RunSeed(seed, sim.Options{Only: []string{"keep-seat"}}).Failure == nil; seed++ {
			require.Less(t, seed, uint64(100), id)
		}
		t.Log(id, "is found by seed", seed)
	}
}

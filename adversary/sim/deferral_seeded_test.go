//go:build twothirds_bug

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

func TestSeededDeferral(t *testing.T) {
	t.Cleanup(func() { bug.Set() })
	bug.Set("M604")
	for seed := uint64(1); seed <= 200; seed++ {
		if f := sim.RunSeed(seed, sim.Options{Only: []string{"processes"}, With: []string{"defer-writes"}}).Failure; f != nil {
			t.Log("found by seed", seed, f)
			require.Regexp(t, "X7|R7|R1", f.Oracle)
			return
		}
	}
	t.Error("not found")
}

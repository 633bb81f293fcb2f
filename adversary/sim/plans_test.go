package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Plans finish although the adversary has their steps, also with compaction and fixed applications (spec G14, G15).
func TestLeakedPlans(t *testing.T) {
	longtest.Slow(t)
	for _, with := range [][]string{{}, {"keep"}, {"mend"}} {
		c := sim.Campaign{From: 1, To: longtest.Pick[uint64](3, 30), Workers: 2, Twice: 8, Options: sim.Options{With: append(with, "leak-plan")}}
		tally := c.Run()
		require.Empty(t, tally.Failures, "%v", with)
		require.NotZero(t, tally.Marks["step of a plan applied"], "%v", with)
	}
}

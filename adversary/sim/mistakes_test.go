package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Buggy applications are fixed at awkward moments, amid Byzantine replicas and crashes. A fixed replica never halts,
// and in the end all replicas reach the same correct state (spec C6).
func TestMistakesAreMended(t *testing.T) {
	longtest.Slow(t)
	c := sim.Campaign{From: 1, To: 300, Workers: 2, Twice: 50, Options: sim.Options{With: []string{"mend"}}}
	if testing.Short() {
		c.To = 60
	}
	c.To = longtest.Pick(5, c.To)
	tally := c.Run()
	require.Empty(t, tally.Failures)
	if !longtest.Enabled() {
		return // a small sample does not reach every mark
	}
	require.Greater(t, tally.Marks["application mended"], c.To*9/10)
	for _, mark := range []string{"stopped by a mistake in an application", "client told that results differ"} {
		require.Greater(t, tally.Marks[mark], c.To/20, mark)
	}
}

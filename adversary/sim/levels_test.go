package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Replicas are upgraded and downgraded while floods fill the session table and replay members' requests, also in
// combination with application versions, compaction and application fixes (spec F1, F2, F3, F4, X10, X11).
func TestLevelsUnderAttack(t *testing.T) {
	longtest.Slow(t)
	marks := map[string]uint64{}
	for _, with := range [][]string{{"levels"}, {"session-flood", "swap"}, {"session-flood", "keep"}, {"upgrade", "mend"}} {
		c := sim.Campaign{From: 1, To: 25, Workers: 2, Twice: 25, Options: sim.Options{With: with}}
		if testing.Short() {
			c.To = 10
		}
		c.To = longtest.Pick(2, c.To)
		tally := c.Run()
		require.Empty(t, tally.Failures, "%v", with)
		for mark, n := range tally.Marks {
			marks[mark] += n
		}
	}
	if !longtest.Enabled() {
		return // a small sample does not reach every mark
	}
	for _, mark := range []string{
		"next feature level", "feature level refused by an older release", "opening refused by a full session table", "idle session evicted",
	} {
		require.NotZero(t, marks[mark], mark)
	}
}

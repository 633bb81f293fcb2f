package sim_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Scenarios use very large numbers and times to mean "never" or "no limit". They are valid and can be run.
func TestLargeValuesMeanNever(t *testing.T) {
	longtest.Slow(t)
	const never = 10_000 * time.Hour
	for _, n := range []int{1 << 20, math.MaxInt} {
		for name, sc := range map[string]sim.Scenario{
			"until":     {Until: n, Clients: 1, Ahead: 1, Heal: time.Second},
			"reopen":    {Reopen: n},
			"ops_block": {OpsBlock: n},
			"answer":    {Answer: n},
			"nth":       {Heal: time.Second, Rules: []sim.Rule{{Do: sim.Drop, Nth: n, End: never}}},
			"effect":    {Heal: time.Second, Crashes: []sim.Crash{{Replica: 1, Effect: n}, {Replica: 2, Step: n}}},
			"limit":     {Limit: never, Cap: never},
		} {
			require.NoError(t, sc.Validate(), name)
			require.Nil(t, sim.Play(sc).Failure, "%s = %d", name, n)
		}
	}
}

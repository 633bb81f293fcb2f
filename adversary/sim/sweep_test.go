package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Each replica crashes after every single effect: alone, together with all others, and in random pairs. No acknowledged
// operation is lost, no replica contradicts what it signed, and the cluster makes progress.
func TestSweep(t *testing.T) {
	longtest.Slow(t)
	sc := sim.Scenario{Seed: 3, Decisions: 4, Interval: 2, Window: 2, Clients: 1, Ahead: 1, OpsBlock: 1, SyncMax: ms, Burst: true}
	o := sim.SweepOptions{Power: true, Pairs: 50, Workers: 2}
	full := longtest.Enabled() && !testing.Short()
	if !full {
		o.Stride = 7
	}
	rep := sim.Sweep(sc, o)
	for _, f := range rep.Failures {
		t.Errorf("%v\n%s", f.Failure, f.Scenario.TOML())
	}
	require.Len(t, rep.Effects, 4)
	all := 0
	for _, n := range rep.Effects {
		require.Greater(t, n, 30)
		all += n
	}
	if full {
		require.Equal(t, 2*all+50, rep.Runs)
		require.LessOrEqual(t, rep.Missed, 50, "a single crash is always reached")
	}
}

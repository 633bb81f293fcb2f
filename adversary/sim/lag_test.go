package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// A backup that pretends to lag makes a saturated primary rest. It neither has the primary replaced, nor takes more
// than a fifth of the throughput (spec B6).
func TestFeignedLag(t *testing.T) {
	longtest.Slow(t)
	sc := sim.Scenario{Burst: true, Clients: 1, Ahead: 4, OpsBlock: 1, ExecMax: 10 * clock.Millisecond, Load: 5 * clock.Second}
	honest := sim.Play(sc)
	sc.Byzantine = []sim.Liar{{Replica: 3, Behaviour: "feign-lag"}}

	r := sim.Play(sc)

	t.Logf("%d requests, against %d", r.Requests, honest.Requests)
	require.Nil(t, r.Failure)
	require.Zero(t, r.Views)
	require.Greater(t, r.Requests, honest.Requests*80/100)
}

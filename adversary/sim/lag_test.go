package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// A backup that pretends to lag makes a saturated primary rest. It neither has the primary replaced, nor takes more
// than a fifth of the throughput (spec B6).
func TestFeignedLag(t *testing.T) {
	sc := sim.Scenario{Burst: true, Clients: 4, Ahead: 8, ExecMax: 20 * clock.Millisecond, Load: 10 * clock.Second}
	honest := sim.Play(sc)
	sc.Byzantine = []sim.Liar{{Replica: 3, Behaviour: "feign-lag"}}

	r := sim.Play(sc)

	require.Nil(t, r.Failure)
	require.Zero(t, r.Views)
	require.Greater(t, r.Requests, honest.Requests*80/100)
}

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// narrow is a scenario with large requests on narrow links. The primary crashes.
func narrow(seed uint64) sim.Scenario {
	return sim.Scenario{
		Seed: seed, Decisions: 80, Bundle: 4, OpBytes: 48 << 10, Burst: true, Heal: 4000 * ms,
		Links:   sim.Links{DelayMin: ms, DelayMax: 10 * ms},
		Pipes:   []sim.Pipe{{Rate: 1 << 20, Queue: 4 << 20}},
		Crashes: []sim.Crash{{Replica: 0, At: 1500 * ms, Down: 500 * ms}},
	}
}

// All checks hold on links that limit forwarding (spec T9).
func TestNarrowLinks(t *testing.T) {
	for seed := range longtest.Pick[uint64](1, 4) {
		require.Nil(t, sim.Play(narrow(seed)).Failure, "seed %d", seed)
	}
}

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec N9: a Byzantine primary makes a correct replica pull ranges of inherited blocks, and all invariants hold.
func TestInheritedRangesArePulled(t *testing.T) {
	var ranges int
	count := func(e sim.Event) {
		m, ok := e.Msg.(*message.Fetch)
		if !ok || e.Kind != sim.EventSend || e.Replica == 0 {
			return
		}
		if m.Bodies && m.From.Chain == (message.Digest{}) && m.Want.Chain != (message.Digest{}) {
			ranges++
		}
	}
	sc := sim.Scenario{
		Interval: 32, Window: 32, Clients: 16, OpsBlock: 1, Answer: 300, Decisions: 40, Burst: true,
		Byzantine: []sim.Liar{{Replica: 0, Behaviour: "bequeath"}},
	}

	for seed := range longtest.Pick[uint64](4, 40) {
		r := sim.Run(sim.Seed(seed), sc, sim.WithTrace(count))
		require.Nil(t, r.Failure, "seed %d", seed)
	}

	require.Positive(t, ranges)
}

package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Watches get exactly the cluster's events under all other faults (spec W1, W2, W3, W4, W5).
func TestWatchers(t *testing.T) {
	longtest.Slow(t)
	search(t, including("watch"), "watch waited for an event", "cursor expired", "last event found")
	search(t, including("watch", "members"), "event confirmed in a later epoch")
}

// Colluding replicas neither mislead a watcher, nor make it wait until it repeats an idle WATCH (spec W2, W3, W5).
func TestAttacksOnWatchers(t *testing.T) {
	longtest.Slow(t)
	for _, b := range liar.Watching {
		for _, retention := range []int{4, 100} {
			r := sim.Play(sim.Scenario{Replicas: 7, Watch: retention, Burst: true, Byzantine: []sim.Liar{{Behaviour: b.Name}, {Replica: 5, Behaviour: b.Name}}})
			require.Nil(t, r.Failure, b.Name)
			require.Less(t, r.Elapsed, 2*clock.Second, b.Name)
		}
	}
}

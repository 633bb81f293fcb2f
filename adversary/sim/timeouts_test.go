package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Timeouts adapt to the network (spec T2, T3). Correct primaries keep their views for several seconds, and when the
// last one is disconnected, the others replace it quickly. The minimum timeout is 200 ms.
func TestTimeoutsFitTheNetwork(t *testing.T) {
	longtest.Slow(t)
	const cut = 5 * clock.Second
	near := sim.Links{DelayMin: 3 * ms, DelayMax: 5 * ms}
	var pauses []sim.Pause
	for i, at := 0, clock.Duration(0); at < cut-clock.Second; i, at = i+1, at+700*ms {
		long := 600 * ms
		if i%4 == 0 {
			long = 100 * ms // the primary
		}
		pauses = append(pauses, sim.Pause{Replica: i % 4, From: at, To: at + long})
	}
	for _, x := range []struct {
		name   string
		sc     sim.Scenario
		views  uint64         // maximum number of views that primaries lose
		within clock.Duration // from the cut until the others are in the next view
	}{
		{"near", sim.Scenario{Links: near}, 0, clock.Second},
		{"far", sim.Scenario{Links: sim.Links{DelayMin: 50 * ms, DelayMax: 150 * ms, Spread: sim.Exponential}}, 0, 4 * clock.Second},
		{"pauses", sim.Scenario{Links: near, Pauses: pauses}, 0, clock.Second},
		{"from 10 to 200 ms", sim.Scenario{
			Links: sim.Links{DelayMin: 9 * ms, DelayMax: 10 * ms},
			Rules: []sim.Rule{{Do: sim.Delay, By: 190 * ms, Begin: clock.Second, Always: true}},
		}, 3, 8 * clock.Second},
		// This primary proposes on time but answers pings late, to inflate the timeouts of replicas that rely on its
		// pings.
		{"a primary that would have others patient", sim.Scenario{
			Links: near, Rules: []sim.Rule{{Do: sim.Delay, By: 300 * ms, From: []int{0}, Begin: clock.Second, Kinds: []string{"STATUS"}}},
		}, 0, clock.Second},
	} {
		t.Run(x.name, func(t *testing.T) {
			if len(x.sc.Rules) == 0 {
				longtest.Only(t)
			}
			sc := x.sc
			sc.Seed, sc.Burst, sc.Heal, sc.Load, sc.Limit = 1, true, cut, clock.Second, 20*clock.Second
			r := sim.Play(sc)
			require.Nil(t, r.Failure)
			require.LessOrEqual(t, r.Views, x.views)

			sc.Lost = []int{int(r.Views % 4)}
			entered := map[int]clock.Duration{}
			l := sim.Play(sc, sim.WithObserver(func(w *sim.World, i int) {
				if _, ok := entered[i]; !ok && w.Status(i).View > message.View(r.Views) {
					entered[i] = w.Now() - cut
				}
			}))
			t.Logf("%d blocks, %d views lost; the next one after %v", r.Decisions, r.Views, entered)
			require.Nil(t, l.Failure)
			require.Len(t, entered, 3)
			for _, took := range entered {
				require.Positive(t, took)
				require.Less(t, took, x.within)
			}
		})
	}
}

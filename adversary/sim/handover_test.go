package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Declining and skipping turns (spec V8, V9) cost no further views under faults that make members look silent or
// behind. The first primary hands over after two seconds, and the fault lasts for two more.
func TestHandoverSpinsNoViews(t *testing.T) {
	longtest.Slow(t)
	const stop, heal = 2 * clock.Second, 4 * clock.Second
	near, far := sim.Links{DelayMin: 10 * ms, DelayMax: 15 * ms}, sim.Links{DelayMin: 50 * ms, DelayMax: 150 * ms, Spread: sim.Exponential, InOrder: true}
	oneWay := func(from int, to ...int) []sim.Cut {
		return []sim.Cut{{Side: []int{from}, Others: to, OneWay: true, From: clock.Second, To: heal}}
	}
	pause := func(to clock.Duration, ids ...int) (list []sim.Pause) {
		for _, i := range ids {
			list = append(list, sim.Pause{Replica: i, From: clock.Second, To: to})
		}
		return list
	}
	noPongs := []sim.Rule{{Do: sim.Drop, From: []int{1}, Kinds: []string{"STATUS"}, Begin: clock.Second}}
	for _, x := range []struct {
		name  string
		sc    sim.Scenario
		views uint64 // the highest that may be entered
	}{
		{"wide area", sim.Scenario{Links: far}, 1},
		{"the successor is far away", sim.Scenario{Links: near, Rules: []sim.Rule{{Do: sim.Delay, From: []int{1}, By: 80 * ms}}}, 1},
		{"the successor's pongs are lost", sim.Scenario{Links: near, Rules: noPongs}, 2},
		{"one backup does not hear the successor", sim.Scenario{Links: near, Cuts: oneWay(1, 3)}, 1},
		{"nobody hears the successor", sim.Scenario{Links: near, Cuts: oneWay(1, 0, 2, 3)}, 2},
		{"the successor has just resumed", sim.Scenario{Links: near, Pauses: pause(stop-100*ms, 1)}, 1},
		{"two backups have just resumed", sim.Scenario{Links: near, Pauses: pause(stop-100*ms, 2, 3)}, 1},
		{"a Byzantine backup suspects everybody", sim.Scenario{Links: far, Byzantine: []sim.Liar{{Replica: 3, Behaviour: "suspicious"}}}, 1},
		{"a Byzantine backup claims to be ahead", sim.Scenario{Links: far, Byzantine: []sim.Liar{{Replica: 3, Behaviour: "status-liar"}}}, 1},
		// Replica 2 gets no quorum for its view, replica 3 does not begin its own, and replica 0 is still down. The second
		// turn of replica 2 succeeds.
		{"a Byzantine backup and a one-way cut", sim.Scenario{Links: near, Cuts: oneWay(1, 2), Byzantine: []sim.Liar{{Replica: 3, Behaviour: "suspicious"}}}, 6},
	} {
		t.Run(x.name, func(t *testing.T) {
			sc := x.sc
			sc.Burst, sc.Clients, sc.Heal, sc.Load = true, 1, heal, 500*ms
			sc.Crashes = []sim.Crash{{Replica: 0, At: stop, Down: 100 * ms, Orderly: true, Handover: true}}
			for sc.Seed = range uint64(longtest.Pick(1, 2)) {
				r := sim.Play(sc)
				require.Nil(t, r.Failure)
				require.Positive(t, r.Views)
				require.LessOrEqual(t, r.Views, x.views)
			}
		})
	}
}

package liar_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// rough is a scenario in which the first primary pauses and messages are lost until the network heals. The Byzantine
// replicas lead views after the first.
func rough(n int, behaviour string) sim.Scenario {
	sc := sim.Scenario{
		Replicas: n, Decisions: 6, Until: 20, Clients: 1, Interval: 3, Window: 3, Heal: 500 * ms, Limit: 20 * clock.Second,
		Pauses: []sim.Pause{{Replica: 0, From: 30 * ms, To: 350 * ms}},
		Links:  sim.Links{DelayMin: ms, DelayMax: 8 * ms, LossPercent: 3, DuplicatePercent: 3},
	}
	for i := range (n - 1) / 3 {
		sc.Byzantine = append(sc.Byzantine, sim.Liar{Replica: 1 + 2*i, Behaviour: behaviour})
	}
	return sc
}

// calm is a scenario without other faults, in which the Byzantine replicas lead the first views.
func calm(n int, behaviour string) sim.Scenario {
	sc := sim.Scenario{Replicas: n, Decisions: 10, Until: 20, Clients: 1, Burst: true, Interval: 4, Limit: 20 * clock.Second}
	for i := range (n - 1) / 3 {
		sc.Byzantine = append(sc.Byzantine, sim.Liar{Replica: i, Behaviour: behaviour})
	}
	return sc
}

// The engine makes progress and convicts no correct replica with f Byzantine replicas of each kind, in clusters of
// several sizes.
func TestHonest(t *testing.T) {
	longtest.Slow(t)
	for _, b := range liar.Behaviours {
		t.Run(b.Name, func(t *testing.T) {
			t.Parallel()
			for _, n := range longtest.Pick(nil, []int{4, 7, 10}) {
				honest(t, rough(n, b.Name))
			}
			honest(t, calm(4, b.Name))
		})
	}
}

// The same holds with different behaviours in one run, and with combined behaviours.
func TestHonestMixed(t *testing.T) {
	longtest.Slow(t)
	names := make([]string, len(liar.Behaviours))
	for i := range names {
		names[i] = liar.Behaviours[i].Name
	}
	for i, name := range names {
		other, third := names[(i+len(names)/3)%len(names)], names[(i*7+5)%len(names)]
		t.Run(name, func(t *testing.T) {
			if i%8 != 0 {
				longtest.Only(t)
			}
			t.Parallel()
			seven := rough(7, name)
			seven.Byzantine[1].Behaviour = other
			honest(t, seven)
			honest(t, calm(4, fmt.Sprintf("compose(%s,when(view>=1,%s),sometimes(50,%s))", name, other, third)))
		})
	}
}

func honest(t *testing.T, sc sim.Scenario) {
	t.Helper()
	r := sim.Run(sim.Seed(1), sc)
	if r.Failure != nil {
		t.Fatalf("%v\n%s", r.Failure, sc.TOML())
	}
	require.GreaterOrEqual(t, r.Decisions, sc.Decisions)
}

// Each behaviour has a test that shows its effect: a weakened core that fails, or a count that rises. The exceptions
// are listed with a reason.
func TestEverythingIsShown(t *testing.T) {
	shown := map[string]bool{}
	show := func(behaviour string) {
		for _, name := range strings.FieldsFunc(behaviour, func(r rune) bool { return strings.ContainsRune("(),", r) }) {
			shown[name] = true
		}
	}
	for _, x := range loads {
		show(x.behaviour)
	}
	for _, x := range falls {
		show(x.behaviour)
	}
	for _, x := range doors {
		show(x.behaviour)
	}
	for _, b := range liar.Behaviours {
		_, without := unshown[b.Name]
		require.NotEqual(t, shown[b.Name], without, b.Name)
	}
}

// unshown lists the behaviours without such a test, with the reason.
var unshown = map[string]string{
	"high-report":   "a report without its certificate is ignored (V2), and no seeded bug removes that check",
	"false-replies": "no seeded bug removes the client's check for matching replies; internal/protocol/caller has its own tests",
	"false-parts":   "the same",
}

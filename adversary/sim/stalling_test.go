package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// No Byzantine replica reaches its goal, and the tally says how long the replacement of one took.
func TestGoalsAreNotReached(t *testing.T) {
	longtest.Only(t)
	for _, goal := range []string{"keep-seat", "censor-one", "hold-level", "lock-out", "starve-latecomer", "forge-past"} {
		search(t, including(goal))
	}

	tally := sim.Campaign{From: 1, To: 3, Options: sim.Options{Replicas: 4, Only: []string{"keep-seat"}}}.Run()
	require.Empty(t, tally.Failures)
	require.Positive(t, tally.Replacement)
	require.Zero(t, sim.Play(replacement()).Replacement, "no voter is Byzantine")
}

// No Byzantine replica changes the length of a term.
func TestTermsWithstandAttacks(t *testing.T) {
	longtest.Only(t)
	search(t, including("overstay"), "primary suspected after its term")
	for _, goal := range []string{"stretch-term", "cut-terms", "regain-turn"} {
		search(t, including(goal), "primary handed over after its term")
	}
}

// A scenario that sets no term allows for the default one, but only while the faulty primary has blocks decided.
func TestLimitAllowsForTheDefaultTerm(t *testing.T) {
	longtest.Slow(t)
	sc := sim.Scenario{
		Seed: 1, Clients: 6, Wide: true, Load: 2 * clock.Second, Limit: 300 * ms,
		Byzantine: []sim.Liar{{Replica: 0, Behaviour: "censor"}},
	}
	require.Nil(t, sim.Play(sc).Failure)

	sc.Term = 12 * clock.Second
	require.ErrorContains(t, sim.Play(sc).Failure, "under load")

	sc.Limit = clock.Second
	require.Nil(t, sim.Play(sc).Failure, "the backups depose that primary long before the end of its term (spec T11)")

	sc.Term, sc.Limit = 0, 100*ms
	sc.Byzantine[0].Behaviour = "silent"
	require.ErrorContains(t, sim.Play(sc).Failure, "under load")
}

// Clients keep slow links full while the members change. Nobody suspects the correct primary while it orders the
// epoch's last blocks (spec G5).
func TestBusyPrimaryEndsItsEpoch(t *testing.T) {
	longtest.Slow(t)
	all := []int{0, 1, 2, 3}
	sc := sim.Scenario{
		Seed: 1, Until: 330, Clients: 4, OpsBlock: 1, Interval: 64, Window: 32, OpSize: 8192, Burst: true, Wide: true, Heal: 60 * clock.Second,
		Links: sim.Links{InOrder: true}, Changes: []sim.Change{{Voters: all, At: 3 * clock.Second}},
	}
	for _, i := range all {
		sc.Pipes = append(sc.Pipes, sim.Pipe{From: []int{i}, To: all, Rate: 2_000_000, Queue: 16 << 20})
	}
	suspects := 0

	r := sim.Play(sc, sim.WithTrace(func(e sim.Event) {
		if m, ok := e.Msg.(*message.Suspect); ok && m.Epoch == 0 && e.At > sc.Changes[0].At {
			suspects++
		}
	}))

	require.Nil(t, r.Failure)
	require.Zero(t, suspects)
}

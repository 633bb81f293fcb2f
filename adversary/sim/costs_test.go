package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// All invariants hold while blocks postpone operations (spec X14, X15).
func TestPostponements(t *testing.T) {
	longtest.Slow(t)
	search(t, including("budget"), "request postponed", "bundle executed in part")
	search(t, including("budget", "rise"), "request postponed", "next feature level")
}

// forgetful loses many replies, and its cache drops most of them before their clients ask again.
func forgetful() sim.Scenario {
	return sim.Scenario{
		Costly: true, ReplyBytes: 512, Clients: 4, Bundle: 4, OpsBlock: 8, Decisions: 60, Burst: true,
		Heal: 60 * clock.Second, Rules: []sim.Rule{{Do: sim.Drop, Kinds: []string{"REPLY"}, Percent: 50}},
	}
}

// A client learns which operations were postponed even if the results of the others are forgotten (spec X15).
func TestPostponementOutlastsResults(t *testing.T) {
	var inPart uint64
	for seed := range uint64(4) {
		sc := forgetful()
		sc.Seed = seed
		r := sim.Play(sc)
		require.Nil(t, r.Failure)
		require.Positive(t, r.Marks["result forgotten"])
		inPart += r.Marks["bundle executed in part, and its results forgotten"]
	}
	require.Positive(t, inPart)
}

// restarting has two power failures between checkpoints, so that durable applications resume from their metas.
func restarting() sim.Scenario {
	return sim.Scenario{
		Costly: true, Bundle: 4, Interval: 16, Decisions: 60, Burst: true, Heal: clock.Second,
		Crashes: []sim.Crash{{All: true, At: 40 * ms, Down: ms}, {All: true, At: 120 * ms, Down: ms}},
	}
}

func TestPostponementOutlastsRestarts(t *testing.T) {
	r := sim.Play(restarting())
	require.Nil(t, r.Failure)
	require.Positive(t, r.Marks["durable application resumed"])
	require.Positive(t, r.Marks["bundle executed in part"])
}

func TestPostponementOutlastsStateTransfer(t *testing.T) {
	longtest.Slow(t)
	r := sim.Play(sim.Scenario{
		Costly: true, Bundle: 4, Interval: 2, Keep: 2, Until: 160, Burst: true, Heal: clock.Second,
		Crashes: []sim.Crash{{Replica: 3, At: 10 * ms, Down: 900 * ms}},
	})
	require.Nil(t, r.Failure)
	require.Positive(t, r.Marks["state of others installed"])
	require.Positive(t, r.Marks["bundle executed in part"])
}

// spent has a primary whose invented clients come first in every block.
func spent() sim.Scenario {
	return sim.Scenario{
		Term:   3600 * clock.Second, // the clients must be served under this primary
		Levels: sim.Levels{Period: 60 * clock.Second, First: message.BudgetLevel}, Costly: true, Limit: 5 * clock.Second,
		Byzantine: []sim.Liar{{Replica: 0, Behaviour: "spend-budget"}},
	}
}

// The lot lets every operation end, although the primary uses up each budget (spec X14).
func TestSpentBudgets(t *testing.T) {
	r := sim.Play(spent())
	require.Nil(t, r.Failure)
	require.Zero(t, r.Views)
	require.Positive(t, r.Marks["request postponed"])
}

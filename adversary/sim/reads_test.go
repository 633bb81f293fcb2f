package sim_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// buried returns a scenario in which one correct replica and a Byzantine one complete writes that the others do not
// decide until the next view. The Byzantine replica repeats whatever those others answer.
func buried(seed uint64) sim.Scenario {
	return sim.Scenario{
		Seed: seed, Reads: true, Decisions: 6, Burst: true, Heal: 2 * clock.Second,
		Byzantine: []sim.Liar{{Replica: 3, Behaviour: "compose(bury,laggard)"}},
	}
}

// emptyVoters returns a scenario in which two new members become voters before they have any block. With the Byzantine
// replica they form a quorum.
func emptyVoters(seed uint64) sim.Scenario {
	return sim.Scenario{
		Seed: seed, Reads: true, Replicas: 6, Joiners: 2, Decisions: 1, Interval: 2, Burst: true, Heal: 2 * clock.Second,
		Changes:   []sim.Change{{Voters: []int{0, 1, 2, 3}, Observers: []int{4, 5}}, {Voters: []int{0, 3, 4, 5}, Observers: []int{1, 2}, Plain: true}},
		Rules:     []sim.Rule{{Do: sim.Drop, To: []int{4, 5}, Kinds: []string{"BODY", "BLOCKS"}}},
		Byzantine: []sim.Liar{{Replica: 3, Behaviour: "laggard"}},
	}
}

// Reads are linearizable and end under all other faults, also with changes of members, rising levels, compaction and fixed
// applications (spec Q1, Q2, Q3, Q5).
func TestReads(t *testing.T) {
	longtest.Only(t)
	search(t, including("reads"), "linearizable read answered without ordering", "stale read answered",
		"stale read answered by named replicas", "read waited for a block", "ordered query answered")
	search(t, including("reads", "members"), "replica abstained from a read", "read continued in the next epoch")
}

// Replicas do not keep the answer to an ordered query, so a client that has lost it reads again (spec Q3). Only about
// one in 50 random scenarios gets there.
func TestLostAnswersAreReadAgain(t *testing.T) {
	for seed := range uint64(3) {
		r := sim.Play(sim.Scenario{
			Seed: seed, Reads: true, Burst: true, Decisions: 10, Clients: 4, Heal: 5 * clock.Second, ExecMax: 5 * clock.Millisecond,
			Rules: []sim.Rule{
				{Do: sim.Drop, Kinds: []string{"ANSWERS"}, From: []int{0, 1}},
				{Do: sim.Drop, Kinds: []string{"REPLY"}, Percent: 50},
			},
		})
		require.Nil(t, r.Failure)
		require.Positive(t, r.Marks["ordered query lost its answer"])
	}
}

// Reads wait while a quorum lacks a completed write, across a view change and across a change of epoch (spec Q1).
// TestSeededReads shows that wrong read points fail these scenarios.
func TestLaggingQuorum(t *testing.T) {
	for _, sc := range []sim.Scenario{buried(1), emptyVoters(1)} {
		r := sim.Play(sc)
		require.Nil(t, r.Failure)
		require.Positive(t, r.Marks["read waited for a block"])
	}
}

// Each attack on reads fails, whether or not queries can be ordered. Below level 1, reads end without ordering once the
// writes stop, and a primary that proposes a query is replaced (spec Q3, F5).
func TestAttacksOnReads(t *testing.T) {
	for _, b := range liar.Reading {
		require.Contains(t, b.About, "breaks")
		for _, levels := range []sim.Levels{{Period: clock.Second}, {}} {
			r := sim.Play(sim.Scenario{
				Reads: true, Burst: true, Decisions: 10, ExecMax: 5 * clock.Millisecond, Levels: levels, Byzantine: []sim.Liar{{Behaviour: b.Name}},
			})
			require.Nil(t, r.Failure, b.Name)
			require.Positive(t, r.Marks["linearizable read answered without ordering"], b.Name)
			if b.Name == "early-query" && levels != (sim.Levels{}) { // the query needs level 1
				require.Positive(t, r.Views)
			}
		}
	}
}

// While two of four replicas are cut off, stale reads end and linearizable ones do not. Replica 1 restarts meanwhile,
// which makes the clients read (spec Q5).
func TestStaleReadsNeedNoQuorum(t *testing.T) {
	const from, to = 30 * clock.Millisecond, 3 * clock.Second
	sc := sim.Scenario{Reads: true, Burst: true, Clients: 4, Heal: to, Cuts: []sim.Cut{{Side: []int{2, 3}, From: from, To: to}}}
	for i := range clock.Duration(4) {
		sc.Crashes = append(sc.Crashes, sim.Crash{Replica: 1, At: clock.Second + i*clock.Second/4, Down: clock.Millisecond})
	}
	ended := map[string]bool{}
	r := sim.Play(sc, sim.WithTrace(func(e sim.Event) {
		if e.Kind == sim.EventRead && e.At > clock.Second && e.At < to {
			ended[strings.Fields(e.Note)[0]] = true
		}
	}))
	require.Nil(t, r.Failure)
	require.Equal(t, map[string]bool{"stale": true}, ended)
}

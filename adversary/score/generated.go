package score

import (
	"errors"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// replayEvery is the interval at which generated scenarios are run twice to compare their traces (I21).
const replayEvery = 16

// generated makes a strategy from a function that generates scenarios. Seeds start at 1.
func generated(scenario func(sim.Source, sim.Options) sim.Scenario) func() Search {
	return func() Search {
		return func(i uint64) *sim.Result {
			sc := scenario(sim.Seed(i+1), sim.Options{})
			r := sim.Play(sc)
			if i%replayEvery == 0 && r.Failure == nil && sim.Play(sc).Hash != r.Hash {
				r.Failure = &sim.Failure{Oracle: traceOracle, What: "the same seed gave two traces"}
			}
			return r
		}
	}
}

// traceOracle is the invariant that a scenario produces the same trace each time (I21).
const traceOracle = "I21"

// differing runs a scenario several times and fails it at the first event that differs from the first run.
func differing(*sim.Result) Player {
	return func(sc sim.Scenario, opts ...sim.Option) (r *sim.Result) {
		var first []string
		r = sim.Play(sc, sim.WithTrace(func(e sim.Event) { first = append(first, e.String()) }))
		for range replays {
			if r.Failure != nil {
				return r
			}
			r = sim.Play(sc, append(slices.Clip(opts), sim.WithInvariant(&repeats{trace: first}))...)
		}
		return r
	}
}

// replays limits how often a scenario is repeated to find a difference.
const replays = 4

// repeats is an invariant: the trace equals that of an earlier run.
type repeats struct{ trace []string }

// Name implements sim.Invariant.
func (*repeats) Name() string { return traceOracle }

// OnEvent implements sim.Invariant.
func (r *repeats) OnEvent(_ *sim.World, e sim.Event) error {
	if len(r.trace) == 0 || r.trace[0] != e.String() {
		return errDiffers
	}
	r.trace = r.trace[1:]
	return nil
}

// AtEnd implements sim.Invariant.
func (*repeats) AtEnd(*sim.World) error { return nil }

var errDiffers = errors.New("the same seed gave two traces")

// random combines all kinds of faults in each scenario. It is the baseline for swarm testing.
func random(src sim.Source, o sim.Options) sim.Scenario {
	for _, f := range sim.Faults() {
		if f.Name != "reads" { // they have a strategy of their own
			o.Only = append(o.Only, f.Name)
		}
	}
	return sim.Generate(src, o)
}

// states generates scenarios with log compaction and faults in state transfer.
func states(src sim.Source, o sim.Options) sim.Scenario {
	o.With = []string{"states"}
	return sim.Generate(src, o)
}

// programs generates scenarios in which the application is upgraded or fixed while the cluster runs.
func programs(src sim.Source, o sim.Options) sim.Scenario {
	o.With = []string{"programs"}
	return sim.Generate(src, o)
}

// reading generates scenarios in which clients also read. In half of them the members change.
func reading(src sim.Source, o sim.Options) sim.Scenario {
	o.With = []string{"reads", "members"}[:1+src.Draw("members", 2)]
	return sim.Generate(src, o)
}

// features generates scenarios with one of the features that no other strategy turns on.
func features(src sim.Source, o sim.Options) sim.Scenario {
	with := [][]string{{"upgrade"}, {"session-flood"}, {"prefer"}, {"members"}, {"members", "keep", "swap"}, {"members", "prefer"}}
	o.With = with[src.Draw("feature", uint64(len(with)))]
	return sim.Generate(src, o)
}

// homes generates scenarios in which each client trusts one replica, and either reads or sees the members change.
func homes(src sim.Source, o sim.Options) sim.Scenario {
	o.With = []string{"home", "prefer", oneOf(src, "reads", "members")}
	return sim.Generate(src, o)
}

// watches generates scenarios in which clients watch events.
func watches(src sim.Source, o sim.Options) sim.Scenario {
	o.With = []string{"watch"}
	return sim.Generate(src, o)
}

// plans generates scenarios in which a Byzantine member submits the steps of signed plans at the wrong time.
func plans(src sim.Source, o sim.Options) sim.Scenario {
	o.With = []string{"leak-plan"}
	return sim.Generate(src, o)
}

// dispersal generates attacks on pieces. In a quarter of them the members change, so that there are observers.
func dispersal(src sim.Source, o sim.Options) sim.Scenario {
	o.Only, o.Decisions = []string{"dispersal", "liar"}, 8
	if src.Draw("members", 4) == 0 {
		o.With = []string{"members"}
	}
	return sim.Generate(src, o)
}

// goals generates scenarios whose only fault is a Byzantine replica that pursues one goal.
func goals(src sim.Source, o sim.Options) sim.Scenario {
	goal := oneOf(src, "keep-seat", "censor-one", "hold-level", "lock-out", "starve-latecomer", "forge-past", "overstay", "stretch-term", "cut-terms")
	o.Only = []string{goal}
	return sim.Generate(src, o)
}

// oneOf draws one of these kinds of faults.
func oneOf(src sim.Source, faults ...string) string {
	return faults[src.Draw("fault", uint64(len(faults)))]
}

// mutated generates Byzantine replicas that mutate messages without knowing their meaning.
func mutated(src sim.Source, o sim.Options) sim.Scenario {
	o.Behaviours = []string{"mutate", "mutate-deep"}
	return sim.Generate(src, o)
}

// The number of behaviours that medley combines in one replica, and the percentage of messages to which each applies.
const (
	lies    = 6
	percent = "40"
)

// medley generates Byzantine replicas that each combine several behaviours, so that a few runs cover most behaviours.
// In a cluster of seven, both may get the same combination.
func medley(src sim.Source, o sim.Options) sim.Scenario {
	var list []string
	for _, b := range liar.Behaviours {
		switch b.Name {
		case "silent": // it would suppress the messages of the other behaviours
		case "mutate", "mutate-deep", "kaleidoscope", "overflow": // the other behaviours could not handle their output
		default:
			list = append(list, b.Name)
		}
	}
	for range 2 {
		some := make([]string, lies)
		for i := range some {
			some[i] = "sometimes(" + percent + "," + list[src.Draw("lie", uint64(len(list)))] + ")"
		}
		o.Behaviours = append(o.Behaviours, "compose("+strings.Join(some, ",")+")")
	}
	return sim.Generate(src, o)
}

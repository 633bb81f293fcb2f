package score

import (
	"errors"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// replayEvery selects the seeds that run twice to compare their traces (I21), as in 'twothirds simulate'.
const replayEvery = 100

// generated returns the strategy that runs the scenarios of sim.Generate with these options.
func generated(name, about string, o sim.Options) Strategy {
	search := func(i uint64) *sim.Result {
		seed := i + 1
		r := sim.RunSeed(seed, o)
		if seed%replayEvery == 0 && r.Failure == nil && sim.RunSeed(seed, o).Hash != r.Hash {
			r.Failure = &sim.Failure{Oracle: traceOracle, What: errDiffers.Error()}
		}
		return r
	}
	return Strategy{Name: name, About: about, Seeded: true, Start: func() Search { return search }, Player: differing}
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

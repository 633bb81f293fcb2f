package attack

import (
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// World is a scenario file of the catalogue, together with the conditions that its runs must meet.
type World struct {
	File string // in catalogue/, without .toml
	// Each expands the file into several scenarios, such as one for each crash point. If it is nil, the file is run
	// unchanged with Seeds different seeds.
	Each  func(sim.Scenario) []sim.Scenario
	Seeds int // default 2
	Want  Want
	// Options returns settings that a file cannot express, such as an application. It may be nil.
	Options func(sim.Scenario) []sim.Option
}

const seedsDefault = 2

// Scenarios returns the scenarios to run.
func (w *World) Scenarios() []sim.Scenario {
	sc := read(w.File)
	if w.Each != nil {
		return w.Each(sc)
	}
	seeds := w.Seeds
	if seeds == 0 {
		seeds = seedsDefault
	}
	return reseeded(sc, seeds)
}

// reseeded returns a scenario k times, with its own seed and those that follow.
func reseeded(sc sim.Scenario, k int) []sim.Scenario {
	out := make([]sim.Scenario, k)
	for i := range out {
		out[i] = sc
		out[i].Seed += uint64(i)
	}
	return out
}

// Play runs one of the scenarios and checks the invariants and Want.
func (w *World) Play(sc sim.Scenario, opts ...sim.Option) *sim.Result {
	var own []sim.Option
	if w.Options != nil {
		own = w.Options(sc)
	}
	measured := func(sc sim.Scenario, opts ...sim.Option) (*sim.Result, *gauge) {
		g := newGauge(sc)
		return sim.Play(sc, slices.Concat(own, opts, []sim.Option{sim.WithInvariant(g)})...), g
	}
	r, g := measured(sc, opts...)
	if r.Failure == nil {
		r.Failure = w.Want.judge(r, g, func() (*sim.Result, *gauge) { return measured(Calm(sc)) })
	}
	return r
}

// Calm returns a scenario without its faults, as the baseline for throughput and traffic. It has the default term.
func Calm(sc sim.Scenario) sim.Scenario {
	c := sim.Scenario{
		Name: sc.Name, Seed: sc.Seed, Replicas: sc.Replicas, Decisions: sc.Decisions, Until: sc.Until, Interval: sc.Interval,
		Window: sc.Window, Clients: sc.Clients, Burst: sc.Burst, Wide: sc.Wide, Load: sc.Load, Ahead: sc.Ahead, OpsBlock: sc.OpsBlock, Answer: sc.Answer,
		OpSize: sc.OpSize, TurnMax: sc.TurnMax, SyncMax: sc.SyncMax, ExecMax: sc.ExecMax,
		Term: 600 * clock.Second, // no hand-over counts against a run without faults
	}
	c.Links.DelayMin, c.Links.DelayMax = sc.Links.DelayMin, sc.Links.DelayMax
	return c
}

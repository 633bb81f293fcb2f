package score

import (
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// clients generates scenarios in which clients follow the primary. They also collect proofs, or lose their primary, or
// see it change many times.
func clients(src sim.Source, o sim.Options) (s sim.Scenario) {
	switch src.Draw("theme", 3) {
	case 0:
		s = sim.Generate(src, o)
		s.Proofs = true
	case 1:
		o.Only = []string{"leader", "stop", "pause", "delay"}
		s = sim.Generate(src, o)
		s.Unsigned = src.Draw("unsigned", 3) == 0
	default:
		s = rotating(src)
	}
	s.Views = true
	return s
}

// rotating restarts one primary after another. Execution is slow and announcements of views get lost, so clients learn
// of a view from the late answers to requests that they sent to the former primary.
func rotating(src sim.Source) sim.Scenario {
	const restarts, every = 12, 60 * clock.Millisecond
	s := sim.Scenario{
		Seed: src.Draw("seed", 1<<63), Unsigned: true, Clients: 8, Ahead: 1, OpsBlock: 8, Burst: true,
		Heal: (restarts + 1) * every, Load: clock.Millisecond, ExecMax: 20 * clock.Millisecond,
		Rules: []sim.Rule{{Do: sim.Drop, Kinds: []string{"REPLY"}, Percent: 20 + src.Draw("loss", 20)}},
	}
	for i := range restarts {
		s.Crashes = append(s.Crashes, sim.Crash{Replica: i % 4, At: clock.Duration(i+1) * every, Down: clock.Millisecond})
	}
	return s
}

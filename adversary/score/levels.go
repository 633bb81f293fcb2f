package score

import (
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// levels generates scenarios around the beginning of feature level 1, and for the rules that it adds. They have few
// other faults, which keeps them short.
func levels(src sim.Source, o sim.Options) sim.Scenario {
	with := [][]string{{"upgrade"}, {"upgrade", "swap"}, {"session-flood"}, {"liar"}, {"liar", "wide"}, {"flip"}}
	o.Only, o.Replicas = with[src.Draw("feature", uint64(len(with)))], 4
	for _, b := range liar.Levels {
		o.Behaviours = append(o.Behaviours, b.Name)
	}
	s := sim.Generate(src, o)
	if s.Levels.Period == 0 {
		s.Levels.Period, s.Load, s.Burst = clock.Second, 300*clock.Millisecond, true // the level can begin after 100 ms
	}
	for i := range s.Flips {
		f := &s.Flips[i]
		s.Levels.First, s.Heal, s.Load, f.Result, f.At = 1, 300*clock.Millisecond, 0, true, f.At%(100*clock.Millisecond)
		s.Rules = append(s.Rules, sim.Rule{Do: sim.Drop, To: []int{f.Replica}, Kinds: []string{"CHECKPOINT"}, Percent: 50}) // it skips some checkpoints
	}
	return s
}

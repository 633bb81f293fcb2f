package score

import (
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// budgets generates scenarios in which operations use up the budgets of their blocks, so that others are postponed
// (spec X14, X15).
func budgets(src sim.Source, o sim.Options) sim.Scenario {
	const ms = clock.Millisecond
	s := sim.Scenario{Seed: src.Draw("seed", 1<<63), Levels: sim.Levels{Period: 60 * clock.Second, First: message.BudgetLevel}, Costly: true}
	switch src.Draw("theme", 6) {
	case 0: // replies are lost, and the cache drops them before their clients ask again
		s.Clients, s.Bundle, s.OpsBlock, s.Decisions, s.Burst = 4, 4, 8, 60, true
		s.ReplyBytes, s.Heal = 512, 60*clock.Second
		s.Rules = []sim.Rule{{Do: sim.Drop, Kinds: []string{"REPLY"}, Percent: 50}}
	case 1: // durable applications resume between two checkpoints
		s.Bundle, s.Interval, s.Decisions, s.Burst = 4, 16, 60, true
		s.Heal = clock.Second
		s.Crashes = []sim.Crash{{All: true, At: 40 * ms, Down: ms}, {All: true, At: 120 * ms, Down: ms}}
	case 2: // clients must be served under a primary that spends each budget
		s.Term, s.Limit = 3600*clock.Second, 5*clock.Second
		s.Byzantine = []sim.Liar{{Replica: 0, Behaviour: "spend-budget"}}
	default:
		o.Only = []string{"budget", oneOf(src, "liar", "bundle", "crowd")}
		return sim.Generate(src, o)
	}
	return s
}

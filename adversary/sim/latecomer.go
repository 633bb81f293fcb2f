package sim

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file draws what happens while a replica catches up. If all faults and the load ended with its return, no run
// would show what a second fault does to that replica, or what that replica does to the others.

// fallBehind has a correct replica miss some blocks, unless log compaction has taken one offline already.
func (g *gen) fallBehind() {
	if g.returns > 0 {
		return
	}
	from := g.s.Heal - g.time()
	g.latecomer, g.returns = g.mayFail[len(g.mayFail)-1], from+g.absence()
	g.s.Heal = max(g.s.Heal, g.returns)
	g.s.Until = max(g.s.Until, g.s.Decisions) // the full load for all that time would take long to simulate
	g.offline(g.latecomer, from, g.returns)
}

func (g *gen) absence() clock.Duration {
	return clock.Duration(400+g.draw("absence", 1600)) * clock.Millisecond
}

// disturbCatchUp keeps a light load going after a replica's return. The replica's links may fail again, and then any
// replica may crash.
func (g *gen) disturbCatchUp() {
	s := &g.s
	if g.returns == 0 || !g.timed || g.barred["lag"] {
		return
	}
	at := g.returns
	if s.Keep == 0 || chance(g.src, "congestion", 20) {
		at = g.congest(at)
		s.Heal = max(s.Heal, at)
	}
	if !g.barred["crash"] && chance(g.src, "crash", 40) {
		s.Crashes = append(s.Crashes, Crash{Replica: g.replica(), At: at + g.absence()/4, Down: g.absence() / 8})
	}
	s.Trickle = at + clock.Second
	if s.Keep > 0 {
		s.Trickle += 2 * clock.Second // the download begins only then (spec C7)
	}
	if len(s.Byzantine) == 0 && s.Load == 0 && chance(g.src, "long-term", 70) {
		g.lengthenTerm()
	}
}

// congest delays the blocks and snapshots for the latecomer, cuts it off again, and then drops them. It may omit each
// of these steps, and returns when the last one ends.
func (g *gen) congest(at clock.Duration) clock.Duration {
	delay := clock.Duration(500+g.draw("delay", 1500)) * clock.Millisecond
	add := func(r Rule, lasts clock.Duration) {
		r.To, r.Kinds = []int{g.latecomer}, []string{message.KindBlocks.String(), message.KindState.String()}
		r.Begin, r.End = at, at+lasts
		g.s.Rules = append(g.s.Rules, r)
		at = r.End
	}
	if !g.barred["slow-links"] && !g.barred["delay"] && chance(g.src, "delayed", 85) {
		add(Rule{Do: Delay, By: delay}, delay*clock.Duration(1+g.draw("rounds", 4)))
	}
	if !g.barred["partition"] && chance(g.src, "relapse", 75) {
		from := at
		at += g.absence()
		g.s.Cuts = append(g.s.Cuts, Cut{Side: []int{g.latecomer}, From: from, To: at})
	}
	if !g.barred["loss"] && chance(g.src, "dropped", 85) {
		add(Rule{Do: Drop}, g.absence())
	}
	return at
}

// lengthenTerm gives the run the default term, so that a wait for its end stands out from a wait for a timeout. The
// first primary restarts early, because most such runs would otherwise never see a view that has inherited blocks.
func (g *gen) lengthenTerm() {
	g.s.Term = termFloors * floor
	if !g.barred["stop"] {
		g.s.Crashes = append(g.s.Crashes, Crash{At: g.returns / 2, Down: clock.Millisecond, Orderly: true})
	}
}

package sim

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file draws what happens while a replica catches up.
//
// The faults of a run fall before Heal, and mostly early. But a replica needs a snapshot only after a long absence from a
// working cluster, and begins its download seconds after its return. So the generator moves Heal beyond that download, and
// draws the ordinary faults a second time for that period.

// fallBehind has a correct replica miss some blocks, unless log compaction has taken one offline already.
func (g *gen) fallBehind() {
	if g.returns > 0 {
		return
	}
	from := g.s.Heal - g.time()
	g.latecomer, g.returns = g.mayFail[len(g.mayFail)-1], from+clock.Duration(400+g.draw("absence", 1600))*clock.Millisecond
	g.s.Heal = max(g.s.Heal, g.returns)
	g.s.Until = max(g.s.Until, g.s.Decisions) // the full load for all that time would take long to simulate
	g.offline(g.latecomer, from, g.returns)
}

const (
	// downloadWait is the typical time from a replica's return to its download. It waits up to a second for offers, and
	// then two seconds for blocks (spec C7).
	downloadWait = 2300 * clock.Millisecond
	// catchUpTime is the period in which the faults of a catch-up begin.
	catchUpTime = 2 * clock.Second
)

// catchUpGroups are the groups of faults that are drawn again for a catch-up, except for the kinds in wholeRun.
var (
	catchUpGroups = []string{"links", "processes", "disks"}
	wholeRun      = []string{"faint", "lost-replies", "effect", "avoid", "defer-writes"}
)

// catchUpChances lists the percentage of catch-ups that have a kind of fault. The other kinds have a quarter of their usual
// chance. Most catch-ups have a narrow link, because a download is otherwise too short to meet another fault.
var catchUpChances = map[string]uint64{"bandwidth": 80, "crash": 50, "loss": 35, "duplicate": 35, "slow-links": 35}

// disturbCatchUp keeps faults and a light load going after a replica's return.
func (g *gen) disturbCatchUp() {
	s, src := &g.s, g.src
	if g.returns == 0 || !g.timed || g.barred["lag"] {
		return
	}
	g.catchUp = g.returns
	if s.Keep > 0 {
		g.catchUp += downloadWait
		s.Decisions = s.Until // clients spread these over the time until Heal, and logs must be compacted early
	}
	s.Trickle = g.catchUp + catchUpTime
	s.Heal = max(s.Heal, s.Trickle)
	if len(s.Changes) > 0 && chance(src, "change", 60) {
		s.Changes[g.draw("change", uint64(len(s.Changes)))].At = g.time()
	}
	if len(s.Byzantine) == 0 && s.Load == 0 && chance(src, "long-term", 70) {
		g.lengthenTerm()
	}
	if s.Keep > 0 && !g.barred["mute"] && !g.barred["leader"] && chance(src, "view-change", 50) {
		g.changeViewDuringCatchUp()
	}

	for i := range toleratedFaults {
		k := &toleratedFaults[i]
		if !slices.Contains(catchUpGroups, k.Group) || slices.Contains(wholeRun, k.Name) || !g.allows(&k.Fault) {
			continue
		}
		g.src = split(src, uint64(i))
		if chance(g.src, k.Name, cmp.Or(catchUpChances[k.Name], k.percent/4)) {
			k.add(g)
		}
	}
	g.catchUp = 0
}

// lengthenTerm gives the run the default term, so that a wait for its end stands out from a wait for a timeout. The
// first primary restarts early, because most such runs would otherwise never see a view that has inherited blocks.
func (g *gen) lengthenTerm() {
	g.s.Term = termFloors * floor
	if !g.barred["stop"] {
		g.s.Crashes = append(g.s.Crashes, Crash{At: g.returns / 2, Down: clock.Millisecond, Orderly: true})
	}
}

// changeViewDuringCatchUp cuts the primary off before the download, and keeps each NEW-VIEW from the latecomer. A view change
// otherwise takes milliseconds, so an installation would hardly ever fall into one.
func (g *gen) changeViewDuringCatchUp() {
	from := g.returns + clock.Duration(g.draw("from", uint64(downloadWait/2)))
	g.s.Cuts = append(g.s.Cuts, Cut{Leader: true, From: from, To: from + 5*floor})
	g.s.Rules = append(g.s.Rules, Rule{Do: Drop, To: []int{g.latecomer}, Kinds: []string{message.KindNewView.String()}, Begin: from})
}

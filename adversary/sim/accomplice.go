package sim

import (
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/liar"
)

// This file draws two Byzantine replicas that pursue one goal. Some rules hold against each of them alone, because its
// successor as the primary, or the next source or relay, is correct.

// replicasForTwo is the smallest cluster that tolerates two faulty replicas. The correct ones must have more voting power.
const replicasForTwo = 5

// drawSizeForTwo draws the size of a cluster that tolerates two faulty replicas. Five cost half as much as seven, but the tasks of
// goals assume equal powers.
func (g *gen) drawSizeForTwo(src Source) int {
	if g.goal != nil || g.has["members"] || chance(src, "seven", 15) {
		return 7
	}
	return replicasForTwo
}

// planAccomplice chooses the two replicas. Mostly the second leads right after the first.
func (g *gen) planAccomplice(src Source) {
	second := oneOf(src, "accomplice", 1, 1, 2)
	correct := slices.DeleteFunc(permutation(src, g.s.Replicas), func(r int) bool { return r == 0 || r == second })
	if g.s.Replicas < 7 && len(g.s.Changes) == 0 {
		g.s.Heavy = slices.Sorted(slices.Values(correct[:2+src.Draw("heavy", 2)]))
	}
	g.mayFail = append([]int{0, second}, correct...)
}

// colludes reports whether the run has the two replicas. The options may ask for a smaller cluster, or for other faults.
func (g *gen) colludes() bool { return g.has["accomplice"] && g.f >= 2 && !g.o.namesReplicaFault() }

// addAccomplice makes a replica Byzantine. The second one joins the attack of the first.
func (g *gen) addAccomplice(r int) {
	switch {
	case len(g.s.Byzantine) > 0 && len(g.o.Behaviours) == 0:
		pursue(g.otherRole(g.s.Byzantine[0].Behaviour))(g, r)
	case g.s.Keep > 0 && !g.barred["source"] && chance(g.src, "source", 70):
		g.sabotageTransfer(r)
	default:
		g.corrupt(r)
	}
}

// otherRole returns a behaviour that attacks the same mechanisms as another. The catalogue is ordered by mechanism, so each name
// gives way to a neighbour in its list. A goal stays the same, and the roles then follow from who leads.
func (g *gen) otherRole(behaviour string) string {
	const reach = 4
	if g.goal != nil {
		return oneOf(g.src, "role", behaviour, behaviour, "second", "omit")
	}
	var parts []string
	for name := range strings.FieldsFuncSeq(behaviour, func(r rune) bool { return strings.ContainsRune("(,)", r) }) {
		for _, list := range [][]liar.Behaviour{liar.Behaviours, liar.Sources, liar.Dispersing, liar.Changing, liar.Repliers, liar.Reading, liar.Confirming, liar.Pointing, liar.Watching} {
			if i := slices.IndexFunc(list, func(b liar.Behaviour) bool { return b.Name == name }); i >= 0 {
				parts = append(parts, g.nameIn(list[max(i-reach, 0):min(i+reach+1, len(list))]))
			}
		}
	}
	parts = slices.Compact(slices.Sorted(slices.Values(parts[max(len(parts)-3, 0):]))) // the last ones attack the run's features
	if len(parts) == 0 {
		return behaviour
	}
	return "compose(" + strings.Join(parts, ",") + ")"
}

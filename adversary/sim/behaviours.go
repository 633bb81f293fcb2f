package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file draws what a Byzantine replica does. Most combine several behaviours, so that few runs cover them all.

// behaviour draws the behaviour of a Byzantine replica, in the syntax of liar.Parse.
func (g *gen) behaviour() string {
	if len(g.o.Behaviours) > 0 {
		return oneOf(g.src, "behaviour", g.o.Behaviours...)
	}
	if chance(g.src, "omit", 3) || g.s.Keep > 0 && chance(g.src, "omit", 50) {
		// The replica may fall silent at Heal, so that the others must go on with what they have.
		return oneOf(g.src, "falls-silent", "omit", fmt.Sprintf("compose(omit,after(%v,silent))", g.s.Heal))
	}
	parts := g.attacksOnFeatures()
	if len(parts) == 0 || chance(g.src, "beside", 65) {
		parts = append(g.attacksOnOrdering(), parts...)
	}
	if len(parts) == 1 {
		return parts[0]
	}
	return "compose(" + strings.Join(parts, ",") + ")"
}

// attacksOnOrdering draws behaviours that apply to every cluster: either one or two, or several that each change only
// some messages.
func (g *gen) attacksOnOrdering() (parts []string) {
	if g.s.Keep > 0 || !chance(g.src, "medley", 65) { // a medley would leave too few blocks to compact
		return []string{liar.Random(g.src.Draw)}
	}
	for range 4 + g.draw("behaviours", 6) {
		parts = append(parts, fmt.Sprintf("sometimes(40,%s)", g.nameIn(slices.Concat(liar.Behaviours, liar.Directed))))
	}
	return parts
}

// attacksOnFeatures draws one or two behaviours for some of the features that the run has.
func (g *gen) attacksOnFeatures() (parts []string) {
	s := &g.s
	confirms := s.Pages || s.CertifiedReads
	for _, feature := range []struct {
		present bool
		percent uint64
		attacks []liar.Behaviour
	}{
		{true, 4, liar.Directed},
		{true, 4, liar.Levels},
		{s.Levels.First < message.NewestLevel(), 50, liar.Levels},
		{len(s.Changes) > 0, 50, liar.Changing},
		{s.Costly, 50, liar.Postponing},
		{s.Prefer, 50, liar.Repliers},
		{s.Reads && !confirms, 70, liar.Reading},
		{confirms, 30, liar.Reading},
		{confirms, 80, liar.Confirming},
		{s.MemberReads, 50, liar.Pointing},
		{s.Watch > 0, 90, liar.Watching},
		{s.Dispersal, 80, liar.Dispersing},
	} {
		if !feature.present || !chance(g.src, "feature", feature.percent) {
			continue
		}
		name := g.nameIn(feature.attacks)
		if chance(g.src, "towards", 10) {
			name = fmt.Sprintf("towards(%s,%s)", oneOf(g.src, "to", "upper", "victim", "others"), name)
		}
		parts = append(parts, name)
		if chance(g.src, "another", 40) {
			parts = append(parts, g.nameIn(feature.attacks))
		}
	}
	if s.Reads && chance(g.src, "hide", 20) { // a read can miss a decision only while few replicas know of it
		parts = append(parts, "bury", "laggard")
	}
	if g.barred["spend-budget"] { // it has the clients' operations executed again, under other keys
		parts = slices.DeleteFunc(parts, func(part string) bool { return strings.Contains(part, "spend-budget") })
	}
	return parts
}

// sourceBehaviour draws the behaviour of a faulty source of snapshots. A run has few downloads, so most sources also
// serve their parts wrongly, whatever else they do.
func (g *gen) sourceBehaviour() string {
	name := liar.RandomSource(g.src.Draw)
	if chance(g.src, "parts", 70) {
		return fmt.Sprintf("compose(%s,%s)", name, oneOf(g.src, "parts", "bad-chunks", "bad-chunks", "made-up-state", "made-up-state", "vanish", "hoard"))
	}
	return name
}

func (g *gen) nameIn(list []liar.Behaviour) string { return oneOf(g.src, "behaviour", list...).Name }

// corrupt makes a replica Byzantine.
func (g *gen) corrupt(r int) { pursue(g.withForger(g.withBadChunks(g.behaviour())))(g, r) }

// sabotageTransfer makes a replica a faulty source of snapshots.
func (g *gen) sabotageTransfer(r int) {
	g.cutLogs()
	pursue(g.withForger(g.withBadChunks(g.sourceBehaviour())))(g, r)
}

// withBadChunks has most behaviours also corrupt chunks if snapshots have several, because each source is then asked
// for some.
func (g *gen) withBadChunks(behaviour string) string {
	if g.s.Padding == 0 || len(g.o.Behaviours) > 0 || !chance(g.src, "bad-chunks", 75) {
		return behaviour
	}
	return "compose(" + behaviour + ",bad-chunks)"
}

// forgerPercent is the share of Byzantine replicas without a goal that also forge messages of every kind.
const forgerPercent = 20

// withForger adds the general forger to some behaviours. It comes last, so that it also forges what the others have made.
func (g *gen) withForger(behaviour string) string {
	if len(g.o.Behaviours) > 0 || g.barred["forger"] {
		return behaviour
	}
	switch {
	case g.has["forger"] || chance(g.src, "forger", forgerPercent):
		return "compose(" + behaviour + ",forge)"
	case g.s.Dispersal && chance(g.src, "pieces", 40): // a primary that forges its votes is convicted before it has dispersed much
		return oneOf(g.src, "alone", "only(piece,forge)", "compose("+behaviour+",only(piece,forge))")
	}
	return behaviour
}

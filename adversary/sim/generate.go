package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Options constrains the scenarios that Generate draws.
type Options struct {
	Replicas  int // members of the genesis; if 0, about four runs in five have 4 replicas, and the others have 5, 6 or 7
	Decisions int // default 20
	// Behaviours lists the behaviours to choose from for Byzantine replicas, in the syntax of liar.Parse. By default
	// liar.Random draws them.
	Behaviours []string
	// If Only is not empty, every run has the kinds of faults that it lists, and no others. Without lists kinds that no
	// run has. Both accept the names of kinds and of groups; see [Faults].
	Only, Without []string
	// With lists kinds of faults that every run has in addition to those drawn at random. If it names kinds that make a
	// replica faulty, each replica that may fail gets one of them. Naming only their group leaves them to chance.
	With []string
	// Sometimes lists kinds of faults that are otherwise drawn only on request, and that one run in eight has.
	Sometimes []string
}

// Validate returns an error if Replicas or Decisions is out of range, or if a list of faults contains an unknown name.
func (o *Options) Validate() error {
	if err := bounds.Check(Scenario{Replicas: o.Replicas, Decisions: o.Decisions}); err != nil {
		return wrong("", "%w", err)
	}
	for _, name := range slices.Concat(o.Only, o.Without, o.With, o.Sometimes) {
		if !slices.ContainsFunc(Faults(), func(f Fault) bool { return name == f.Name || name == f.Group }) {
			return wrong("", "unknown kind of fault %q; 'twothirds list faults' prints the names", name)
		}
	}
	return nil
}

// in reports whether list contains the name of the kind or of its group.
func (f *Fault) in(list []string) bool {
	return slices.Contains(list, f.Name) || slices.Contains(list, f.Group)
}

// requests reports whether every run has a kind of fault.
func (o *Options) requests(f *Fault) bool { return (f.in(o.Only) || f.in(o.With)) && !f.in(o.Without) }

// drawSometimes adds the kinds in Sometimes to With, in one run of eight. Dispersal and the budget are drawn
// separately, because the others would otherwise never run at the earlier feature levels.
func (o *Options) drawSometimes(src Source) {
	together := len(o.Sometimes) > 0 && split(src, 18).Draw("sometimes", 8) == 7
	for _, name := range o.Sometimes {
		on := together
		switch name {
		case budgeting.Name:
			on = split(src, 62).Draw("sometimes", 8) == 7
		case dispersing.Name:
			on = split(src, 60).Draw("sometimes", 8) == 7
		}
		if on {
			o.With = append(slices.Clip(o.With), name)
		}
	}
}

// behaviour draws the behaviour of a Byzantine replica.
func (g *gen) behaviour() string {
	if list := g.o.Behaviours; len(list) > 0 {
		return list[g.draw("behaviour", uint64(len(list)))]
	}
	text := g.attackOnOrdering()
	if g.s.Dispersal {
		text = g.pieceLiar(text)
	}
	if g.s.Costly {
		text = g.budgetLiar(text)
	}
	if g.s.Reads {
		text = liar.RandomReading(g.src.Draw, text)
	}
	if g.s.Watch > 0 {
		text = g.eventLiar(text)
	}
	return g.omitter(text)
}

// omitter sometimes replaces a behaviour with one that only withholds messages, more often if logs are compacted. Half
// of these replicas fall silent at Heal, so that the others must go on with what they have.
func (g *gen) omitter(text string) string {
	percent := uint64(5)
	if g.s.Keep > 0 {
		percent = 40
	}
	switch {
	case !chance(g.src, "omit", percent):
		return text
	case chance(g.src, "falls-silent", 50):
		return fmt.Sprintf("compose(omit,after(%v,silent))", g.s.Heal)
	}
	return "omit"
}

// attackOnOrdering draws a behaviour that needs no reads.
func (g *gen) attackOnOrdering() string {
	if len(g.s.Changes) > 0 && g.draw("changing", 2) == 1 {
		return liar.RandomChanging(g.src.Draw)
	}
	if g.s.Prefer && g.draw("replying", 2) == 1 {
		return g.replier()
	}
	return liar.Random(g.src.Draw)
}

// Generate draws a scenario that stays within the fault model: at most f replicas are faulty or permanently
// unavailable, and the network is synchronous after Heal.
//
// Each seed enables a random subset of the kinds of faults (swarm testing, Groce et al., ISSTA 2012). Most seeds have a
// healthy network, in which Byzantine replicas get further. With a Source from [Seed], each kind of fault draws from
// its own stream, so removing one kind leaves the rest of the scenario nearly unchanged.
func Generate(src Source, o Options) Scenario {
	g := gen{s: drawCluster(src, &o), o: &o}
	seed := src.Draw("seed", 1<<63)
	o.drawSometimes(src)
	g.src = split(src, 19)
	if o.requests(&changing) {
		g.planChanges()
	}
	g.src = split(src, 20)
	goal := g.planGoal()
	g.planPowers(split(src, 61), goal)
	g.mayFail = failureOrder(split(src, 12), g.s.Replicas)
	if goal != nil { // the first primary pursues it, if it may fail
		i := slices.Index(g.mayFail, 0)
		g.mayFail[0], g.mayFail[i] = 0, g.mayFail[0]
	}
	g.chooseFailing()
	g.addToleratedFaults(src)
	for i, r := range g.mayFail[:g.f] {
		if g.s.mistakenAlone(r) {
			continue // it already counts as one of the f replicas
		}
		g.src = split(src, 13, uint64(i))
		if i == 0 && goal != nil {
			goal.add(&g, r)
		} else {
			g.makeFaulty(r)
		}
	}
	if !g.timed {
		g.s.Heal = 0
	}
	if g.loaded && !g.timed {
		g.load()
	}
	if g.s.Limit == 0 && slices.ContainsFunc(g.s.Rules, losesVotes) {
		// Each block may have to wait for a retransmitted vote, and each operation may get a block of its own.
		g.s.Limit = defaultLimit + clock.Duration(g.s.Clients*g.s.Ahead)*clock.Second
	}
	if slices.ContainsFunc(g.s.Rules, losesVotes) {
		g.s.Limit += clock.Duration(g.s.Until) * clock.Second // the same applies to the extra blocks that trigger log compaction
	}
	g.s.Unsigned = g.unsigned && len(g.s.Byzantine) == 0 && g.s.Levels.First > 0
	g.drawTerm(split(src, 70))
	g.useNewestLevel(split(src, 45))
	g.s.Links.InOrder, g.s.Seed = !g.reorder, seed
	return g.s
}

// addToleratedFaults draws the groups of faults that the scenario may have, and then the kinds within them.
func (g *gen) addToleratedFaults(src Source) {
	groups := map[string]bool{}
	for i, x := range groupChances {
		groups[x.group] = chance(split(src, 10, uint64(i)), x.group, x.percent)
	}
	for i := range toleratedFaults {
		k := &toleratedFaults[i]
		g.src = split(src, 11, uint64(i))
		on := chance(g.src, k.Name, k.percent) && groups[k.Group]
		if len(g.o.Only) > 0 {
			on = k.in(g.o.Only)
		}
		on = on || k.in(g.o.With)
		if on && !k.in(g.o.Without) {
			k.add(g)
		}
	}
}

// drawTerm gives most runs the shortest term, because few last for more than a few seconds. No run with a Byzantine
// replica keeps the default, which would take long to simulate under a censoring primary.
func (g *gen) drawTerm(src Source) {
	kind := src.Draw("term", 8)
	switch {
	case kind < 6 || g.s.Load > 0:
		g.s.Term = termTimeouts * floor
	case kind == 6 || len(g.s.Byzantine) > 0:
		g.s.Term = termTimeouts*floor + clock.Duration(src.Draw("longer", 1200))*clock.Millisecond
	}
}

// losesVotes reports whether a rule keeps dropping messages after Heal.
func losesVotes(r Rule) bool { return r.Do == Drop && r.Always }

// sizes is the distribution of cluster sizes if Options.Replicas is 0. Most clusters have the smallest size that
// tolerates a fault, and some have a size that is not of the form 3f+1.
var sizes = [16]int{4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 5, 6, 7}

// failureOrder draws the order in which replicas may fail. With four replicas, the primary of view 0 comes first in
// about half of the runs. It can do the most harm, and many runs end before another replica becomes primary.
func failureOrder(src Source, n int) []int {
	p := permutation(src, n)
	if chance(src, "first", 33) {
		i := slices.Index(p, 0)
		p[0], p[i] = p[i], p[0]
	}
	return p
}

// drawCluster draws everything except the faults. A run with many decisions gets more outstanding operations and longer
// checkpoint intervals, so that it has about as many checkpoints as a short run. Otherwise it would be slow, and most
// of its decisions would come after the last fault.
func drawCluster(src Source, o *Options) Scenario {
	scale := uint64(max(o.Decisions/20, 1))
	s := Scenario{
		Replicas: o.Replicas, Decisions: o.Decisions, Clients: 1 + int(src.Draw("clients", 3)), Ahead: min(1+int(src.Draw("ahead", 4*scale)), aheadMost),
		OpsBlock: 1 + int(src.Draw("ops", 3)), Interval: min(1+int(src.Draw("interval", 11*scale)), message.IntervalMax),
		Heal:    clock.Duration(500+src.Draw("heal", 2500)) * clock.Millisecond,
		TurnMax: 200 * clock.Microsecond, SyncMax: clock.Duration(1+src.Draw("sync", 5)) * clock.Millisecond,
		ExecMax: clock.Duration(1+src.Draw("exec", 3)) * clock.Millisecond,
	}
	if s.Replicas == 0 {
		s.Replicas = sizes[split(src, 14).Draw("replicas", uint64(len(sizes)))]
	}
	s.Window = 1 + int(src.Draw("window", uint64(s.Interval)))
	if chance(src, "answer", 50) {
		s.Answer = 1 + int(src.Draw("answer-bytes", 1500)) // small enough that a window needs several answers
	}
	s.Links = Links{DelayMin: 200 * clock.Microsecond, DelayMax: clock.Duration(1+src.Draw("delay", 20)) * clock.Millisecond}
	s.Burst = chance(src, "burst", 50)
	s.Encode = chance(src, "encode", 5)
	return s
}

// gen is the state of the scenario generator.
type gen struct {
	s        Scenario
	o        *Options
	src      Source
	mayFail  []int // all replicas in random order; only the first f may fail
	f        int   // number of replicas that may fail
	unsigned bool  // clients do not sign, unless a replica is Byzantine
	timed    bool  // a fault has to end before Heal
	reorder  bool
	loaded   bool // clients keep sending after Heal
}

// makeFaulty draws a fault for one of the f replicas that may fail, or none. A fault that Without forbids counts as
// none.
func (g *gen) makeFaulty(r int) {
	allowed := func(*Fault) bool { return true }
	sound := uint64(noFaultWeight)
	named := func(f *Fault) bool { return slices.Contains(g.o.With, f.Name) }
	if only := g.o.Only; len(only) > 0 {
		allowed, sound = func(f *Fault) bool { return f.in(only) || named(f) }, 0
	} else if slices.ContainsFunc(replicaFaults, func(k replicaFault) bool { return named(&k.Fault) }) {
		allowed, sound = named, 0
	}
	total := sound
	for i := range replicaFaults {
		if allowed(&replicaFaults[i].Fault) {
			total += g.weight(i)
		}
	}
	if total == 0 {
		return
	}
	x := g.draw("ill", total)
	if x < sound {
		return
	}
	x -= sound
	for i := range replicaFaults {
		k := &replicaFaults[i]
		switch {
		case !allowed(&k.Fault):
		case x >= g.weight(i):
			x -= g.weight(i)
		default:
			if !k.in(g.o.Without) {
				k.add(g, r)
			}
			return
		}
	}
}

func (g *gen) draw(label string, n uint64) uint64 { return g.src.Draw(label, n) }

// replica draws one replica.
func (g *gen) replica() int { return int(g.draw("who", uint64(g.s.Replicas))) }

// time draws the start time of a fault. It is any time before Heal, but often an early one, because many runs are
// short.
func (g *gen) time() clock.Duration {
	g.timed = true
	return clock.Duration(g.draw("at", uint64(g.s.Heal))) >> g.draw("early", 5)
}

// duration draws how long a fault lasts.
func (g *gen) duration() clock.Duration {
	g.timed = true
	return clock.Duration(1+g.draw("for", 1<<10)) * g.s.Heal / (2 << 10)
}

// replicas draws a set of replicas.
func (g *gen) replicas(percent uint64) (out []int) {
	for r := range g.s.Replicas {
		if chance(g.src, "side", percent) {
			out = append(out, r)
		}
	}
	return out
}

func permutation(src Source, n int) []int {
	p := make([]int, n)
	for i := range p {
		p[i] = i
	}
	for i := n - 1; i > 0; i-- {
		j := src.Draw("permutation", uint64(i+1))
		p[i], p[j] = p[j], p[i]
	}
	return p
}

package sim

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Options constrains the scenarios that Generate draws.
type Options struct {
	Replicas  int // members of the genesis; if 0, most runs have 4 replicas, and the others have 5, 6 or 7
	Decisions int // default 20
	// Behaviours lists the behaviours to choose from for Byzantine replicas, in the syntax of liar.Parse. By default
	// all built-in behaviours are drawn.
	Behaviours []string
	// If Only is not empty, every run has the kinds of faults that it lists, and no others. Without lists kinds that no
	// run has. Both accept the names of kinds and of groups; see [Faults].
	Only, Without []string
	// With lists kinds of faults that every run has in addition to those drawn at random. If it names kinds that make a
	// replica faulty, each replica that may fail gets one of them. Naming only their group leaves them to chance.
	//
	// With and Only also accept behaviours, in the syntax of liar.Parse. Each is added to Behaviours, and stands for the
	// kind "liar" and for the feature that it attacks. A name that a fault or a group has too selects that fault or group.
	With []string
	// Sometimes lists kinds of faults that are added to With in one run of eight.
	Sometimes []string
	// Durable says that the application stores its state. A replica then executes some blocks before it falls behind, so
	// that it restores a snapshot over a state that is not empty.
	Durable bool
	// Foundings limits the feature level of the genesis.
	Foundings Foundings
}

// Validate returns an error if Replicas or Decisions is out of range, if a list of faults contains an unknown name, or
// if the other names keep a behaviour in Only or With from acting.
func (o *Options) Validate() error {
	if err := bounds.Check(Scenario{Replicas: o.Replicas, Decisions: o.Decisions}); err != nil {
		return wrong("", "%w", err)
	}
	if o.Replicas > 0 && o.Replicas < replicasForTwo && slices.Contains(slices.Concat(o.With, o.Only), "accomplice") {
		return wrong("", "the fault accomplice needs at least %d replicas, because fewer tolerate only one faulty replica", replicasForTwo)
	}
	return o.validateNames()
}

// Generate draws a scenario that stays within the fault model: at most f replicas are faulty or permanently
// unavailable, and the network is synchronous after Heal.
//
// Each seed draws its own subset of all faults, features, goals and behaviours. Most clusters are small and begin at
// feature level 3 or 4, and most have a healthy network, in which Byzantine replicas get further. With a Source
// from [Seed], each kind of fault draws from its own stream, so removing one kind leaves the rest of the scenario
// nearly unchanged. Another version of this package may draw another scenario from the same seed.
func Generate(src Source, o Options) Scenario { return generate(src, o).s }

func generate(src Source, o Options) *gen {
	o = o.resolved()
	if len(o.Sometimes) > 0 && split(src, 18).Draw("sometimes", 8) == 7 {
		o.With = slices.Concat(o.With, o.Sometimes)
	}
	g := &gen{o: &o, swarm: drawSwarm(split(src, 10), &o), src: src}
	g.drawCluster()
	g.src = split(src, 19)
	g.drawLevels()
	g.planTasks()
	g.src = split(src, 48)
	g.drawFounding()
	g.chooseFailing(split(src, 12))

	for i := range toleratedFaults {
		if k := &toleratedFaults[i]; g.has[k.Name] {
			g.src = split(src, 11, uint64(i))
			k.add(g)
		}
	}
	for i, r := range g.mayFail[:g.f] {
		g.src = split(src, 13, uint64(i))
		switch {
		case g.s.mistakenAlone(r): // it already counts as one of the f replicas
		case i == 0 && g.goal != nil:
			g.goal.add(g, r)
		case i < 2 && g.colludes():
			g.addAccomplice(r)
		default:
			g.makeFaulty(r)
		}
	}

	g.src = split(src, 46)
	g.disturbCatchUp()
	g.src = split(src, 45)
	g.finish()
	g.src = split(src, 49)
	g.attackLevel4()
	return g
}

// planTasks draws the changes of members and the task of the goal. They come before all faults, because they add
// replicas.
func (g *gen) planTasks() {
	if g.has["members"] {
		g.planChanges()
	}
	switch {
	case g.goal == nil && chance(g.src, "heavy", 8): // the tasks of goals assume equal powers
		g.s.Heavy = g.replicas(40)
	case g.goal != nil && g.goal.plan != nil:
		g.goal.plan(g)
	}
}

// finish draws what depends on all faults.
func (g *gen) finish() {
	s := &g.s
	if !g.timed {
		s.Heal = 0
	}
	if g.loaded && !g.timed {
		g.load()
	}
	if s.Load > 0 { // fast links would only fill that time with more blocks
		s.Links.DelayMax = max(s.Links.DelayMax, 15*clock.Millisecond)
	}
	if slices.ContainsFunc(s.Rules, losesVotes) {
		// Each block may have to wait for a retransmitted vote, and each operation may get a block of its own.
		s.Limit = cmp.Or(s.Limit, defaultLimit+clock.Duration(s.Clients*s.Ahead)*clock.Second)
		s.Limit += clock.Duration(s.Until) * clock.Second
	}
	s.Unsigned = chance(g.src, "unsigned", 20) && len(s.Byzantine) == 0
	g.drawTerm()
	g.drawFormsOfChanges()
	g.forwardFloods()
}

// drawTerm gives most runs the shortest term, because few last for more than a few seconds. No run with a Byzantine
// replica keeps the default, which would take long to simulate under a censoring primary.
func (g *gen) drawTerm() {
	kind := g.draw("term", 8)
	switch {
	case g.s.Term > 0: // a goal or a fault has chosen it
	case kind < 6 || g.s.Load > 0:
		g.s.Term = termTimeouts * floor
	case kind == 6 || len(g.s.Byzantine) > 0:
		g.s.Term = termTimeouts*floor + clock.Duration(g.draw("longer", 1200))*clock.Millisecond
	}
}

// losesVotes reports whether a rule keeps dropping messages after Heal.
func losesVotes(r Rule) bool { return r.Do == Drop && r.Always }

// chooseFailing draws the replicas that may fail, as many as every epoch tolerates together. With four replicas, the
// primary of view 0 is one of them in most runs, and it pursues the goal. It can do the most harm, and
// many runs end before another replica becomes primary.
func (g *gen) chooseFailing(src Source) {
	g.mayFail = permutation(src, g.s.Replicas)
	if g.goal != nil || chance(src, "first", 50) {
		i := slices.Index(g.mayFail, 0)
		g.mayFail[0], g.mayFail[i] = 0, g.mayFail[0]
	}
	if g.has["accomplice"] && g.s.Replicas >= replicasForTwo {
		g.planAccomplice(src)
	}
	for i, r := range g.mayFail {
		if g.s.overwhelmed(append(g.mayFail[:g.f:g.f], r)) < 0 {
			g.mayFail[g.f], g.mayFail[i] = r, g.mayFail[g.f]
			g.f++
		}
	}
}

// drawCluster draws everything except the faults. A run with many decisions gets more outstanding operations and longer
// checkpoint intervals, so that it has about as many checkpoints as a short run. Otherwise it would be slow, and most
// of its decisions would come after the last fault.
func (g *gen) drawCluster() {
	src, o := g.src, g.o
	g.large = chance(src, "large", largePercent)
	scale := uint64(max(o.Decisions/20, 1))
	s := Scenario{
		Replicas: o.Replicas, Decisions: cmp.Or(o.Decisions, 20), Clients: 1 + int(src.Draw("clients", 3)), Ahead: min(1+int(src.Draw("ahead", 4*scale)), aheadMost),
		OpsBlock: 1 + int(src.Draw("ops", 3)), Interval: min(1+int(src.Draw("interval", 11*scale)), message.IntervalMax),
		Heal:    clock.Duration(500+src.Draw("heal", 2500)) * clock.Millisecond,
		TurnMax: 200 * clock.Microsecond, SyncMax: clock.Duration(1+src.Draw("sync", 5)) * clock.Millisecond,
		ExecMax: clock.Duration(1+src.Draw("exec", 3)) * clock.Millisecond,
	}
	if s.Replicas == 0 {
		s.Replicas = g.drawSize(split(src, 14))
	}
	s.Window = 1 + int(src.Draw("window", uint64(s.Interval)))
	if chance(src, "answer", 50) {
		s.Answer = 1 + int(src.Draw("answer-bytes", 1500)) // small enough that a window needs several answers
	}
	s.Links = Links{DelayMin: 200 * clock.Microsecond, DelayMax: clock.Duration(1+src.Draw("delay", 20)) * clock.Millisecond, InOrder: true}
	s.Burst = chance(src, "burst", 50)
	s.Encode = chance(src, "encode", 5)
	s.Views = !chance(src, "no-views", 20)
	s.Rations = !chance(src, "no-rations", 40)
	if chance(src, "lockstep", 3) {
		s.Beat = clock.Millisecond
	}
	s.Seed = src.Draw("seed", 1<<63)
	g.s = s
}

// drawSize draws the number of members of the genesis. Most clusters have the smallest size that tolerates a fault, and
// some have a size that is not of the form 3f+1.
func (g *gen) drawSize(src Source) int {
	switch {
	case g.has["accomplice"]:
		return g.drawSizeForTwo(src)
	case g.large:
		return oneOf(src, "replicas", 4, 5, 6, 7, 7)
	case !g.has["members"] && g.goal == nil && chance(src, "replicas", 8):
		return 5
	}
	return 4
}

// largePercent is the percentage of runs that may be large. The others have at most five replicas, three changes of
// members, six clients and bundles of 16, unless their goal needs more. Size decides what a run costs, and few bugs
// need it.
const largePercent = 4

// upTo draws a number up to small, or up to large in a large run.
func (g *gen) upTo(label string, small, large uint64) int {
	if g.large {
		return int(g.draw(label, large+1))
	}
	return int(g.draw(label, small+1))
}

// gen is the state of the scenario generator.
type gen struct {
	swarm

	s       Scenario
	o       *Options
	src     Source
	mayFail []int // all replicas in random order; only the first f may fail
	f       int   // number of replicas that may fail
	large   bool  // see largePercent
	timed   bool  // a fault has to end before Heal
	loaded  bool  // clients keep sending after Heal

	latecomer int            // a correct replica that must catch up
	returns   clock.Duration // when it can begin to; 0 if there is none
	catchUp   clock.Duration // when the faults of its catch-up begin; 0 while those of the whole run are drawn
}

// makeFaulty draws a fault for one of the f replicas that may fail, or none. A fault that Without forbids counts as
// none.
func (g *gen) makeFaulty(r int) {
	free := len(g.o.Only) == 0 && !g.o.namesReplicaFault()
	var urn []*replicaFault
	if free {
		urn = slices.Repeat([]*replicaFault{nil}, g.noFaultWeight())
	}
	for i := range replicaFaults {
		k := &replicaFaults[i]
		if free || k.in(g.o.Only) || slices.Contains(g.o.With, k.Name) {
			urn = append(urn, slices.Repeat([]*replicaFault{k}, g.weight(k))...)
		}
	}
	if len(urn) == 0 {
		return
	}
	k := oneOf(g.src, "ill", urn...)
	if k != nil && (g.has[k.Name] || g.allows(&k.Fault)) {
		g.take(&k.Fault)
		k.add(g, r)
	}
}

func (g *gen) draw(label string, n uint64) uint64 { return g.src.Draw(label, n) }

// replica draws one replica. Half of the faults of a catch-up hit the latecomer.
func (g *gen) replica() int {
	if g.catchUp > 0 && chance(g.src, "latecomer", 50) {
		return g.latecomer
	}
	return int(g.draw("who", uint64(g.s.Replicas)))
}

// period returns the start and the length of the period for which faults are drawn.
func (g *gen) period() (from, length clock.Duration) {
	if g.catchUp > 0 {
		return g.catchUp, catchUpTime
	}
	return 0, g.s.Heal
}

// time draws the start time of a fault. It is any time of the period. Most faults of the whole run come early, because
// many runs are short.
func (g *gen) time() clock.Duration {
	g.timed = true
	from, length := g.period()
	if from > 0 {
		return from + clock.Duration(g.draw("at", uint64(length)))
	}
	return clock.Duration(g.draw("at", uint64(length))) >> g.draw("early", 5)
}

// duration draws how long a fault lasts.
func (g *gen) duration() clock.Duration {
	g.timed = true
	_, length := g.period()
	return clock.Duration(1+g.draw("for", 1<<10)) * length / (2 << 10)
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

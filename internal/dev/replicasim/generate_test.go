package replicasim

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// generator draws the parts of one schedule.
type generator struct {
	*rand.Rand
	config    config
	positions int // among the members that actions may name, if there can be more than founders
}

// generate returns the schedule of a seed. Each schedule uses only a random part of the actions (swarm testing), so
// that rare combinations are not drowned by the rest.
func generate(seed uint64, changes bool) schedule {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.drawCluster(seed)
	g.drawApplication()
	g.drawFaultyMembers()
	g.drawLevel()
	if changes {
		g.drawChanges()
	}

	g.drawCrowd()
	g.config.addFalseAnswers()

	var pool []*kind
	for i := range kinds {
		if k := &kinds[i]; (k.needs == nil || k.needs(&g.config)) && (k.always || g.percent(45)) {
			pool = append(pool, slices.Repeat([]*kind{k}, k.weight)...)
		}
	}
	s := schedule{config: g.config}
	if g.percent(80) { // most faults are interesting only once the log has been compacted
		s.actions = append(s.actions, action{Do: "load", N: g.config.Interval*4 + 4 + g.IntN(16)})
	}
	if g.config.App == appDurable { // without snapshots, its first session table comes after block 128
		s.actions = append(s.actions, action{Do: "load", N: 100})
	}
	episodes := 3 + g.IntN(12)
	for i := range episodes {
		if changes && i == episodes/3 { // each schedule plans a change, and most of its faults come afterwards
			s.actions = append(s.actions, g.episode(kindOf(pick(g, firstChanges...)))...)
		}
		s.actions = append(s.actions, g.episode(pick(g, pool...))...)
	}
	s.actions = g.addStatus(g.addReads(s.actions))
	s.actions = addAborts(seed, addBackups(s.config.Seed, s.actions))
	s.actions = addGreed(s.config, addRenumbering(s.config, s.actions))
	return s
}

// addReads lets reads accompany some actions, and turns some loads into those that are hard for reads. It adds no
// operations of clients, which take most of a schedule's time.
func (g *generator) addReads(actions []action) (out []action) {
	reads, hot := pick(g, 0, 30, 60), pick(g, 0, 30, 60)
	for _, a := range actions {
		if a.Do == "load" && g.percent(hot) {
			n := a.N
			a = g.action(kindOf(pick(g, "hot-key", "hot-key", "run-ahead")))
			a.N = n
		}
		out = append(out, a)
		if g.percent(reads) {
			out = append(out, g.action(kindOf("read")))
		}
	}
	return out
}

// addAborts lets the application's database fail in place of the replica's disk, in one schedule of three.
func addAborts(seed uint64, actions []action) []action {
	for i := range actions {
		if actions[i].Do == "fail-sync" && seed%3 == 0 {
			actions[i].Do = "abort"
		}
	}
	return actions
}

var firstChanges = []string{"add-observer", "add-voters", "replace", "replace", "replace-all"}

// episode returns an action and, most of the time, one of its sequels, which strikes the same replicas.
func (g *generator) episode(k *kind) []action {
	list := []action{g.action(k)}
	if len(k.sequels) == 0 || g.percent(35) {
		return list
	}
	for name := range strings.FieldsSeq(pick(g, k.sequels...)) {
		a := g.action(kindOf(name))
		if a.On != nil && list[0].On != nil {
			a.On = list[0].On
		}
		list = append(list, a)
	}
	return list
}

func pick[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

func (g *generator) percent(p int) bool { return g.IntN(100) < p }

func (g *generator) action(k *kind) action {
	a := action{Do: k.name}
	if k.on != nil {
		a.On = k.on(g)
	}
	if k.n > 0 {
		a.N = g.IntN(k.n + 1)
	}
	if k.ms > 0 {
		a.Ms = g.IntN(k.ms+1) >> g.IntN(6)
	}
	return a
}

// subset returns a sorted choice of so many replicas.
func (g *generator) subset(size int) []int {
	return slices.Sorted(slices.Values(g.Perm(max(g.config.Replicas, g.positions))[:size]))
}

func one(g *generator) []int { return g.subset(1) }

// some returns one replica, all of them, or any number.
func some(g *generator) []int {
	n := g.config.Replicas
	return g.subset(pick(g, 1, 1, n, n, 1+g.IntN(n)))
}

// few returns at most half of the replicas.
func few(g *generator) []int { return g.subset(pick(g, 1, 1+g.IntN(g.config.Replicas/2))) }

func (g *generator) drawCluster(seed uint64) {
	g.config = config{
		Seed: seed, Replicas: 4, Interval: pick(g, 2, 2, 3, 4, 4, 8),
		Segment: pick[int64](g, 4<<10, 4<<10, 8<<10, 16<<10), Padding: pick(g, 0, 300, 1000),
	}
	if seed%9 == 4 {
		g.config.Interval = 1
	}
	g.config.Devices = seed%10 == 3 // few, because they verify their own signatures too
	g.config.Homes = seed%5 == 2
	g.drawTerm()
	g.drawAvoid()
	if seed%7 == 1 || *watchFlag {
		g.config.Watch = []int{1, 5, 20, 1000}[seed/7%4]
	}
	if g.percent(4) {
		g.config.Replicas = 7
	}
}

func (g *generator) drawApplication() {
	c := &g.config
	c.App = pick(g, appVolatile, appSnapshotter, appSnapshotter, appSnapshotter, appFreezer, appFreezer,
		appDurable, appDurableSnapshotter, appDurableSnapshotter, appDurableSnapshotter)
	if c.App.durable() {
		c.Flush = pick(g, 1, 1, 3, 7, 25, 60, 1000)
		c.Phase = g.IntN(min(c.Flush, pick(g, c.Interval, 60)))
	}
	if !c.App.snapshots() {
		return
	}
	c.Keep = pick[int64](g, 1<<10, 1<<10, 4<<10, 16<<10)
	if g.percent(10) {
		c.Keep, c.Every = 0, 2*c.Interval
	}
	c.Lossy, c.Scratch = g.percent(20), g.percent(70)
}

// behaviours lists the Byzantine behaviours that are used beside liar.Sources. Floods are left to adversary/sim,
// because they cost much time and do not concern recovery.
var behaviours = []string{
	"silent", "delay", "vote-twice", "withhold", "equivocate", "partial", "fake-body", "low-report", "resign",
	"stale-answers", "old-proof", "false-proof", "made-up", "drip", "mirage", "status-liar", "height-lie",
	"false-checkpoint", "two-checkpoints", "early-checkpoint", "false-replies", "repeats", "replay-requests", "mutate",
	"pause-others", "fill-window", "complain",
}

func (g *generator) drawFaultyMembers() {
	c := &g.config
	if g.percent(25) {
		c.Wrong = g.subset(pick(g, 1, c.Replicas/2, c.Replicas, c.Replicas, c.Replicas))
	}
	if g.percent(20) && (c.Wrong == nil || len(c.Wrong) == c.Replicas) {
		c.Byzantine, c.Behaviour = one(g), pick(g, behaviours...)
		if c.Keep > 0 && g.percent(40) {
			c.Behaviour = pick(g, liar.Sources...).Name
		}
		if g.percent(25) {
			c.Behaviour = "omit"
		}
	}
}

// drawLevel draws a cluster that begins at the newest level, or one that rises to it at once or after an upgrade.
func (g *generator) drawLevel() {
	c := &g.config
	switch g.IntN(6) {
	case 0, 1:
		c.Level, c.Sessions = message.NewestLevel(), clientCount+g.IntN(6)
	case 2, 3:
		c.Level = message.NewestLevel()
	case 4:
		c.Hold = some(g)
	}
}

// drawChanges adapts the configuration to changes of members. A Byzantine replica may be a founder, a joiner or one of
// each. The wrong program runs on one founder or everywhere, so that its share of the power is known in every epoch.
func (g *generator) drawChanges() {
	c := &g.config
	c.Changes = true
	if len(c.Wrong) < c.Replicas && len(c.Wrong) > 1 {
		c.Wrong = c.Wrong[:1]
	}
	if c.Byzantine != nil {
		joiner := c.Replicas + pick(g, 0, 0, 1)
		c.Byzantine = pick(g, c.Byzantine, []int{joiner}, append(c.Byzantine, joiner))
	}
	if c.Behaviour == "fetch-all" { // this flood makes a long wait in virtual time take minutes
		c.Behaviour = "silent"
	}
	g.positions, c.Listed = c.Replicas+2, c.Seed%2 == 1
}

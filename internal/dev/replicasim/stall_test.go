package replicasim

import (
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// goalStall is to stall the cluster while a replica returns. Where no member is Byzantine, a crash takes that part.
const goalStall = "stall-return"

// stallEvery is the distance between the default seeds that pursue goalStall. It is prime to the other such distances.
const stallEvery = 11

const (
	reachNeededInstall    = "(decision that waited for a snapshot)"
	reachDecideInDownload = "(decision during a download)"
)

const (
	// viewChanges is the time for the current view and two more to fail, with doubling timeouts (spec T3).
	viewChanges = (1 + 2 + 4) * timeoutFloor
	// waitForBlocks is how long a replica tries to get blocks before it downloads a snapshot (spec C7).
	waitForBlocks = 2 * time.Second
)

// drawStall draws a schedule in which a replica returns after several snapshots. The term is so long that its end
// cannot hide a stall.
func drawStall(g *generator) []action {
	c := &g.config
	c.App, c.Flush = pick(g, appSnapshotter, appFreezer, appDurableSnapshotter), pick(g, 1, 7)
	c.Interval, c.Keep, c.Segment, c.Padding = pick(g, 2, 4), 32<<10, 16<<10, 8<<10
	c.Term, c.Level = 300_000, pick(g, 0, message.NewestLevel())
	order := g.Perm(c.Replicas)
	late, other := order[:1], order[1:2]
	away := []action{{Do: "load", N: 1}, {Do: "stop", On: late}, {Do: "load", N: 40 + g.IntN(30)}}

	if c.Seed%2 == 0 {
		c.Byzantine, c.Behaviour, c.Draws = other, "old-state", map[string]uint64{"strike": 0}
		return append(away,
			action{Do: "late-links", On: late, Ms: pick(g, 10, 1000, 5000)}, action{Do: "start"},
			action{Do: "wait", Ms: 200}, action{Do: "decide"})
	}
	return append(away,
		action{Do: "restart", On: []int{0, 1, 2, 3}}, // the next view inherits blocks that the absent replica lacks
		action{Do: "load", N: 2}, action{Do: "hold-snapshots", On: late, Ms: 50_000}, action{Do: "start"},
		action{Do: "wait", Ms: 3000 + g.IntN(6000)}, action{Do: "traffic", N: 10}, action{Do: "wait", Ms: g.IntN(40)},
		action{Do: pick(g, "kill", "power-failure"), On: other, Ms: g.IntN(1000)}, action{Do: "decide"})
}

// decide requires that an operation is answered within stallLimit, and that at most two snapshots are installed
// meanwhile: one that a faulty source has offered first, and the right one. The schedule must have ended its partitions.
func decide(c *cluster, _ action) bool {
	if c.count(func(n *node) bool { return n.held || n.byzantine }) > c.config.f() {
		return false
	}
	c.tend()
	began, limit, before := time.Now(), c.stallLimit(), c.installs
	done := c.work(opPlain, 1)
	answered := c.await(limit, done)
	if !answered && c.converged() && c.count((*node).followsByzantine) > 0 {
		// The stall has raised the timeout of this one view. It doubles for the view that has failed, and again for that of
		// the absent replica, which was skipped (spec T3).
		limit *= 4
		answered = c.await(limit-time.Since(began), done)
	}
	installs := c.installs - before
	c.logf("the operation has waited for %v of at most %v, and for %d snapshots", time.Since(began), limit, installs)

	switch {
	case installs > 2:
		c.fail("useless snapshots", "%d snapshots were installed for one operation:\n%s", installs, c.describe())
	case !answered:
		c.fail("stall", "a quorum of correct replicas has not answered for %v:\n%s", limit, c.describe())
	case installs > 0:
		c.reach(reachNeededInstall)
	case c.count((*node).downloading) > 0:
		c.reach(reachDecideInDownload)
	}
	return true
}

// stallLimit returns how long the faults of the schedule can keep the cluster from deciding. It uses no estimate of a
// replica. A download counts only beside a Byzantine member, because the others are a quorum otherwise.
func (c *cluster) stallLimit() time.Duration {
	var absence time.Duration
	for _, n := range c.nodes {
		absence = max(absence, time.Until(n.notBefore))
		if len(c.config.Byzantine) > 0 {
			absence = max(absence, 2*(n.linkDelay+waitForBlocks)+n.linkDelay) // two installations, and the last start
		}
	}
	return absence + viewChanges
}

func (n *node) followsByzantine() bool {
	p := n.running()
	return p != nil && !n.byzantine && slices.Contains(n.cluster.config.Byzantine, int(p.replica.Status().Primary))
}

func (n *node) downloading() bool {
	p := n.running()
	return p != nil && p.replica.Status().Room.Fetching != nil
}

// lateLinks lets a replica's links to correct members come up only Ms after each of its starts.
func lateLinks(n *node, a action) bool {
	n.linkDelay = a.duration()
	return true
}

// delayLinks applies lateLinks to a process that is about to connect.
func (p *process) delayLinks() {
	n, c := p.node, p.node.cluster
	for _, other := range c.nodes {
		if n.linkDelay == 0 || other == n || other.byzantine {
			continue
		}
		c.network.Cut(n.key.Public(), other.key.Public())
		time.AfterFunc(n.linkDelay, func() {
			if !p.over() {
				c.network.Heal(n.key.Public(), other.key.Public())
			}
		})
	}
}

// jam keeps one kind of message from a replica for a while.
type jam struct {
	kind  message.Kind
	until time.Time
	loses bool
}

// holdBack returns the action that holds messages to the replicas for the next Ms. If N is 1, they are lost.
func holdBack(kind message.Kind) func(*cluster, action) bool {
	return each(func(n *node, a action) bool {
		n.jam.Store(&jam{kind, time.Now().Add(a.duration()), a.N == 1})
		return true
	})
}

// jammed reports whether a jam has taken a frame. Manifests pass, so that a download begins.
func (e processEndpoint) jammed(to transport.Peer, f transport.Frame) bool {
	j := e.p.node.cluster.machine(to).jam.Load()
	if j == nil || len(f.Data) == 0 || message.Kind(f.Data[0]) != j.kind || !time.Now().Before(j.until) {
		return false
	}
	m, _ := wire.Decode(f.Data) // a malformed frame is held too
	if part, ok := m.(*message.State); ok && part.Part == 0 {
		return false
	}
	if !j.loses {
		time.AfterFunc(time.Until(j.until), func() { e.Send(to, f) })
	}
	return true
}

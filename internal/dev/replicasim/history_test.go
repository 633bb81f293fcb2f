package replicasim

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file combines new members, versions, a rising oldest version and a fix, in clusters that compact no log. The fix must then
// undo the bug on every member (spec C6, C7).

var historyFlag = flag.Bool("history", false, "TestSeeds generates only schedules with new members, versions and a fix")

// historyEvery is the distance between the default seeds that draw such a schedule. It is prime to the other such distances.
const historyEvery = 13

// keepAll is a retention that no schedule reaches.
const keepAll = 1 << 30

const (
	reachSkippedHistory = "(history skipped by a program without version 0)"
	reachFixedJoiner    = "(fix undone on a new member)"
	reachForcedReset    = "(reset of a member that had skipped the history)"
)

var historyMilestones = []string{reachSkippedHistory, reachFixedJoiner, reachForcedReset}

// disturbances are the episodes between the steps of such a schedule. None of them damages a log.
var disturbances = []string{"load", "traffic", "restart", "kill", "power-failure", "partition", "stop", "wait"}

// generateHistory returns a schedule in which a bug takes effect, a version begins, and one or two members are replaced. In
// half of the schedules, the release lacks version 0 by then. The bug is fixed at the end.
func generateHistory(seed uint64) schedule {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 3))}
	g.drawCluster(seed)
	c := &g.config
	c.Replicas, c.Keep, c.Changes, c.Level = 4, keepAll, true, message.NewestLevel()
	c.App, c.Flush = pick(g, appSnapshotter, appFreezer, appDurableSnapshotter, appStore), pick(g, 1, 7)
	if c.App == appStore {
		c.useStore()
	}
	all := g.subset(c.Replicas)
	c.Wrong = all

	actions := []action{{Do: "load", N: g.IntN(8)}, {Do: "tricky"}, {Do: "upgrade", On: all}, {Do: "load", N: 2}}
	actions = append(actions, action{Do: "await-version"})
	if g.percent(50) {
		actions = append(actions, action{Do: "drop-version-0", On: all})
	}
	for range 1 + g.IntN(2) {
		actions = append(actions, action{Do: "replace", On: []int{g.IntN(2)}, Ms: g.IntN(2000)})
		actions = append(actions, g.episode(kindOf(pick(g, disturbances...)))...)
		actions = append(actions, action{Do: "start"}, action{Do: "heal"}, action{Do: "await-change"})
	}
	actions = append(actions, action{Do: "fix", On: all}, action{Do: "load", N: 3 * c.Interval})
	return schedule{*c, g.addReads(actions)}
}

// keepsHistory is kind.needs for the actions that only these schedules contain.
func keepsHistory(c *config) bool { return c.Keep >= keepAll }

// awaitVersion waits until each replica could rebuild its state without version 0.
func awaitVersion(c *cluster, _ action) bool {
	return c.await(changePatience, func() bool { return c.count((*node).needsVersion0) == 0 })
}

// needsVersion0 reports whether a replica lacks a certified snapshot of a later version.
func (n *node) needsVersion0() bool {
	p := n.running()
	return p == nil || p.replica.Status().Versions.Played == 0 || n.newestCertificate() == nil
}

// dropVersion0 restarts a replica with a program that lacks version 0, if the manual allows that. New members get that program too.
func dropVersion0(n *node, _ action) bool {
	c := n.cluster
	if c.count((*node).needsVersion0) > 0 {
		return false
	}
	c.oldest, c.dropped, n.program.oldest = 1, true, 1
	n.stop()
	c.tend()
	return true
}

// restoreVersion0 deals with a replica that must execute block 1 for a fix. All replicas get a release that can.
func (c *cluster) restoreVersion0() bool {
	c.oldest = 0
	for _, n := range c.nodes {
		n.program.oldest = 0
	}
	return c.again > 0
}

// checkSkipping checks that a replica downloads no snapshot while all members have the history, unless it cannot execute that.
func (c *cluster) checkSkipping(p *process) {
	switch {
	case !keepsHistory(&c.config):
	case p.app.program.oldest > 0:
		c.reach(reachSkippedHistory)
	case !c.dropped:
		c.fail("skipped history", "%v has downloaded a snapshot, although it can execute the history and all members have that", p.node)
	}
}

// lacksHistory reports whether a replica has begun the current generation from a snapshot, and its error says what to do about that.
func (n *node) lacksHistory() bool {
	return keepsHistory(&n.cluster.config) && n.lastError != nil && strings.Contains(n.lastError.Error(), "Does another replica have all blocks")
}

// recoverHistory follows the advice of a replica that lacks the history. Unless the others have gone on without it, all members
// begin another generation.
func (n *node) recoverHistory(alone bool) {
	c := n.cluster
	c.reach(reachForcedReset)
	list := []*node{n}
	if !alone {
		list = slices.DeleteFunc(slices.Clone(c.nodes), func(other *node) bool { return other.base == 0 })
		c.deployAgain(c.again + 1)
	}
	for _, other := range list {
		other.removeSnapshots()
		other.database, other.base, other.lastError = &database{}, 0, nil
	}
}

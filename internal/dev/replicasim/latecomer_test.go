package replicasim

import (
	"fmt"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// goalStarve is also the name of the behaviour that pursues it.
const goalStarve = "starve-latecomer"

// catchUpLimit is how long a returning replica may take to catch up. That includes one turn of the Byzantine source
// (spec C7).
const catchUpLimit = 75 * time.Second

// drawLatecomer draws a schedule in which a replica returns after the others have compacted their logs. Operations are
// long, so that the Byzantine member's own blocks cause no scheduled snapshot.
func drawLatecomer(g *generator) []action {
	c := &g.config
	c.App, c.Flush, c.Interval = pick(g, appSnapshotter, appFreezer, appDurableSnapshotter), 1, 2
	c.Keep, c.Segment, c.Padding = 256<<10, 64<<10, 32<<10
	c.Byzantine, c.Behaviour = []int{0}, goalStarve
	return []action{
		{Do: "load", N: 1}, {Do: "stop", On: []int{1 + g.IntN(3)}}, {Do: "load", N: 30 + g.IntN(10)},
		{Do: "wait", Ms: 20_000 + g.IntN(30_000)}, {Do: "catch-up"},
	}
}

// catchUp starts the stopped replicas, which must reach the others' present block within catchUpLimit.
func catchUp(c *cluster, a action) bool {
	behind, began := func(*node) bool { return false }, time.Now()
	for _, n := range c.nodes {
		if p := n.running(); p != nil && !n.byzantine {
			goal := p.replica.Status().Executed
			behind = func(n *node) bool {
				p := n.running()
				return !n.byzantine && (p == nil || p.replica.Status().Executed < goal)
			}
		}
	}
	if !start(c, a) {
		return false
	}
	if !c.await(catchUpLimit, func() bool { return c.count(behind) == 0 }) {
		c.fail("catch-up in time", "a replica is still behind after %v:\n%s", catchUpLimit, c.describe())
	}
	c.logf("catching up has taken %v", time.Since(began))
	return true
}

// TestStarvedLatecomers runs a sample of the schedules that TestSeeds generates with -goals -goal starve.
func TestStarvedLatecomers(t *testing.T) {
	longtest.Slow(t)
	for seed := range longtest.Pick[uint64](1, 10) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			s := generateGoal(seed+1, goalStarve)
			passed(t, s, run(t, s))
		})
	}
}

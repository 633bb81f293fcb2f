package replicasim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
)

// unready returns a line about each correct replica that is not ready. A learner fails its own check by design.
func (c *cluster) unready() (lines string) {
	for i, n := range c.nodes {
		if p := n.running(); p != nil && !n.byzantine {
			if h := p.replica.Health(); h != (pbft.Health{NonLearner: h.NonLearner}) {
				lines += fmt.Sprintf("node %d: %+v\n", i, h)
			}
		}
	}
	return lines
}

// checkProblems checks that no correct replica has survived an unplanned panic, or doubts the agreed time or the clock of a
// correct member (spec S6).
func (c *cluster) checkProblems() {
	falseClocks := slices.ContainsFunc(c.machines, func(n *node) bool { return n.byzantine })
	for i, n := range c.nodes {
		p := n.running()
		if p == nil || n.byzantine {
			continue
		}
		for _, problem := range p.replica.Status().Problems {
			if isUnplannedPanic(problem) || problem.Kind == "time_ahead" || problem.Kind == "clock" || problem.Kind == "peer_clock" && !falseClocks {
				c.fail("problems", "node %d reports %+v", i, problem)
			}
		}
	}
}

// checkAlarm checks that a replica reports no deleted file unless one was deleted.
func (c *cluster) checkAlarm(p *process) {
	if p != nil && p.replica != nil && !p.robbed && !p.over() && p.replica.Health().Files != nil {
		c.fail("false alarm", "%v reports %+v", p.node, p.replica.Status().Problems)
	}
}

// isolateEvery is the number of seeds for each one in which a replica is cut off. The outcome hardly depends on the
// schedule.
const isolateEvery = 8

// checkHealth checks that all correct replicas of a settled cluster are ready. In some runs it also checks that one of
// them is not ready three seconds after it is cut off.
func (c *cluster) checkHealth() {
	if !c.await(settleTime, func() bool { return c.converged() && c.unready() == "" }) {
		c.fail("readiness", "replicas are not ready:\n%s%s", c.unready(), c.describe())
		return
	}
	c.checkProblems()
	if c.config.Seed%isolateEvery != 1 {
		return
	}
	n := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return !n.byzantine })]
	replica := n.running().replica
	for _, other := range c.machines {
		c.network.Cut(n.key.Public(), other.key.Public())
	}
	c.pass(3 * time.Second)
	if replica.Health().Quorum == nil {
		c.fail("readiness", "an isolated replica is ready:\n%s", c.describe())
	}
	heal(c, action{})
}

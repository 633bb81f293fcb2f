package replicasim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/internal/measure"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

// checkMeasures checks the counters behind the metrics of the correct replicas.
func (c *cluster) checkMeasures() {
	for _, n := range c.nodes {
		p := n.running()
		if p == nil || n.byzantine {
			continue
		}
		c.checkViewChanges(p)
		if p.decoded() > 0 {
			c.reach(reachDecoded)
		}
		// The replica counts a block just before the application does, and it may still be executing.
		least := p.app.operations.Load()
		counted := measure.OfReplica(p.replica).Operations.Load()
		caughtUp := func() bool { return p.over() || p.app.operations.Load() >= counted }
		if counted < least || !caughtUp() && !c.await(settleTime, caughtUp) {
			c.fail("metrics", "%v has counted %d operations, but has executed %d", n, counted, p.app.operations.Load())
		}
	}
}

// checkViewChanges checks that a replica whose status says why it has left a view has counted a view change. The
// replica counts before it publishes, so the status is read first.
func (c *cluster) checkViewChanges(p *process) {
	left, counts := p.replica.Status().Left, &measure.OfReplica(p.replica).ViewChanges
	for i := range counts {
		if counts[i].Load() > 0 {
			return
		}
	}
	if slices.ContainsFunc(left, func(l core.Left) bool { return l.Cause != core.CauseResumed && l.Cause != core.CauseUnseen }) {
		c.fail("metrics", "%v has counted no view change, although %s", p.node, core.Why(left))
	}
}

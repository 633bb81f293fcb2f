package replicasim

import (
	"slices"
	"testing/synctest"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// checkMeasures checks the counters behind the metrics of the correct replicas.
func (c *cluster) checkMeasures() {
	synctest.Wait() // a replica counts a block just after its application does
	for _, n := range c.nodes {
		p := n.running()
		if p == nil || n.byzantine {
			continue
		}
		c.checkViewChanges(p)
		c.checkPauses(p)
		if p.decoded() > 0 {
			c.reach(reachDecoded)
		}
		m := measure.OfReplica(p.replica)
		if counted, executed := m.Operations.Load(), p.app.operations.Load(); counted != executed {
			c.fail("metrics", "%v has counted %d operations, but has executed %d", n, counted, executed)
		}
		if counted, postponed := m.Postponed.Load(), p.app.postponed.Load(); counted != postponed {
			c.fail("metrics", "%v has counted %d postponed operations instead of %d", n, counted, postponed)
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

// checkPauses checks that a process, which may be nil, has paused only the links of Byzantine members (spec D6).
func (c *cluster) checkPauses(p *process) {
	if p == nil || p.node.byzantine {
		return
	}
	m := measure.OfReplica(p.replica)
	for id, n := range c.machines {
		if !n.byzantine && m.MemberWaste(message.ReplicaID(id)).Load() > 0 {
			c.fail("waste", "%v has paused the link of the correct %v", p.node, n)
		}
	}
	if len(c.config.Byzantine) == 0 && m.ClientWaste.Load() > 0 { // a removed member counts as a client
		c.fail("waste", "%v has paused the link of a correct client", p.node)
	}
}

package replicasim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// loggedResults is what the simulation knows about the results in a log (spec X9). Each successful start resets it.
type loggedResults struct {
	entries []entry     // that the last process has computed, if it stopped gracefully
	stable  message.Seq // the stable checkpoint before the newest start
	refused bool        // the replica has reported a changed result
	accept  message.Seq // pbft.Config.AcceptResults
}

// noteResults remembers what a process has computed up to a block, before it stopped gracefully.
func (n *node) noteResults(p *process, executed message.Seq) {
	p.app.mu.Lock()
	defer p.app.mu.Unlock()
	n.results.entries = slices.DeleteFunc(slices.Clone(p.app.computed), func(e entry) bool { return e.Block > executed })
}

// checkResults checks that a replica that has just started has changed no result without permission.
func (n *node) checkResults(p *process) {
	logged := n.results
	n.results = loggedResults{}
	if logged.accept > 0 || n.startedAgain < n.again || n.byzantine || n.amnesic || n.everDamaged {
		return
	}
	now := p.app.state().entries
	for _, e := range logged.entries {
		if e.Block > max(logged.stable, p.app.restored) && int(e.Position) < len(now) && now[e.Position] != e {
			n.cluster.fail("changed result", "%v had computed %+v, and has started with %+v", n, e, now[e.Position])
		}
	}
}

// resolveRewritten follows the advice of a RewrittenError, after a supervisor has tried one plain restart.
func (n *node) resolveRewritten(e *pbft.RewrittenError) {
	c := n.cluster
	switch {
	case !n.results.refused:
		n.results.refused = true
	case c.fixAgain() == 0: // at most f replicas were wrong
		c.reach(reachNewResults)
		n.results.accept = e.Seq
		n.database = &database{}
	default:
		c.deployAgain(e.Again)
	}
}

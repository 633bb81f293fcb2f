package core

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A faulty primary can withhold a window of large blocks from a voter, and then stop voting. Its successors depend on
// that voter, so their views would time out one after another while it pulls, until the faulty member leads again. The
// timers therefore wait for inherited blocks, and only the term bounds that wait.

// voterLacksBase reports whether this replica, or a voter that answers pings, has yet to pull the blocks that the
// entered view has inherited. A peer with a full window waits for its own execution instead (spec T1).
func (c *Core) voterLacksBase() bool {
	if c.base == c.cfg.Root {
		return false
	}
	pulls := func(p *peer) bool {
		return p.status.Tip < min(c.base.Seq, p.status.Stable+2*c.cfg.Interval) && !c.silent(p)
	}
	return c.held < c.base.Seq || c.peerPower(pulls) > 0
}

// primaryMayLackBase reports whether the primary of the target view answers pings, and has reported a lower rank than
// another member. It may have to pull that member's blocks before it can send its NEW-VIEW (spec V3).
func (c *Core) primaryMayLackBase() bool {
	i := c.primary(c.target)
	reported := c.changes.newest[i]
	if reported == nil || reported.View != c.target || i != c.self && c.silent(&c.peers[i]) {
		return false
	}
	return slices.ContainsFunc(c.changes.newest, func(m *message.ViewChange) bool {
		return m != nil && m.View == c.target && m.Rank.Compare(reported.Rank) > 0
	})
}

// borrowTimeout takes one more timeout for the NEW-VIEW from the coming term, and reports whether it did. It leaves
// what the view needs to make progress (spec V6).
func (c *Core) borrowTimeout() bool {
	timeout := c.timing.timeout()
	left := c.termLength() - c.term.borrowed - timeout
	if left < termTimeouts*timeout || !c.primaryMayLackBase() {
		return false
	}
	c.term.borrowed += timeout
	return true
}

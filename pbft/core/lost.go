package core

import "github.com/twothirds-bft/twothirds/pbft/message"

// A replica whose log was damaged, or that lost its snapshots, may lack blocks below its own highest certificate. It
// keeps its vote, but it signs no VIEW-CHANGE until it has fetched those blocks again (spec R2). It must not report a
// lower certificate, which could undo a decision, and a new primary relies on a reporter to hold the blocks (spec V3).

// lacksCertified reports whether blocks below the highest own certificate are missing.
func (c *Core) lacksCertified() bool { return c.pc != nil && !c.hasBodies(c.pc.Point()) }

// owesChange reports whether this replica has left its view and has not signed the VIEW-CHANGE for its target yet.
func (c *Core) owesChange() bool {
	return c.target > c.view && (c.mine.change == nil || c.mine.change.View < c.target)
}

// needCertified returns the pull for the blocks that hold back a VIEW-CHANGE.
func (c *Core) needCertified() (need, bool) {
	if !c.owesChange() || !c.lacksCertified() {
		return need{}, false
	}
	want := message.Fetch{From: c.decided, Want: c.pc.Point(), Bodies: true}
	return need{want, func(i int) bool { return signed(c.pc.Votes, c.members.At(i).ID) }}, true
}

// logCertified makes the blocks below the highest own certificate durable, if they were fetched again.
func (c *Core) logCertified() {
	if c.pc == nil {
		return
	}
	blocks, _ := c.path(c.pc.Point(), c.decided.Seq)
	for _, n := range blocks {
		if !n.logged {
			c.cover(n)
			c.log(n)
			c.countBranches()
		}
	}
}

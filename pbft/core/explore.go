package core

import "github.com/twothirds-bft/twothirds/clock"

// The methods in this file exist for model checkers, like Clone and Fingerprint. A running replica never calls them.

// Expire fires the running progress or NEW-VIEW timer (spec T1, V6) at once, whatever would defer it, and calls Tick
// without advancing the clock. It lets a model checker treat a timeout as a choice.
func (c *Core) Expire() {
	t := &c.timing
	for _, timer := range []*clock.Instant{&t.progress, &t.newView} {
		if !timer.IsZero() && !c.halted() {
			*timer = clock.Instant{}
			t.suspected = true
			c.suspect()
		}
	}
	c.Tick(c.now)
}

// Forget drops what peers have sent (AspectHeard), as if it were still in flight: votes, SUSPECTs, VIEW-CHANGEs and
// evidence. All of it may be delivered again (spec N9). The effects that these messages already had remain.
//
// Votes that will still have an effect without further input are kept. These are the primary's PREPARE that signs the
// local chain above the base (spec N8) and, during a view change, the votes of a PC that is not built yet (spec V2).
func (c *Core) Forget() {
	p, held := c.certifiedHeld()
	latent := held && c.changingView() && (c.pc == nil || c.pc.View != c.view || c.pc.Seq < p.Seq)
	signer := c.primary(c.view)
	c.prepares.forget(c.self, func(i int, v *vote) bool { return latent || i == signer && v.at.Seq > c.base.Seq })
	c.commits.forget(c.self, func(int, *vote) bool { return false })
	old := c.changes
	c.changes = newChanges(c.n)
	c.changes.ownSuspect, c.changes.suspects[c.self], c.changes.newest[c.self] = old.ownSuspect, old.suspects[c.self], old.newest[c.self]
	clear(c.checkpoints.votes)
	clear(c.evidence)
	c.avoidance.convicted = nil
}

// forget drops the peers' votes, except those on the local chain for which kept is true.
func (t *tally) forget(self int, kept func(i int, v *vote) bool) {
	for i := range t.ballots {
		switch b := &t.ballots[i]; {
		case i == self:
		case kept(i, &b.on):
			*b = ballot{on: b.on}
		default:
			*b = ballot{}
			t.points.Set(i, 0)
		}
	}
}

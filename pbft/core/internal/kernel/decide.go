package kernel

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// certifiedHeld returns the highest point that is certified in the entered view and whose blocks are durable here. It
// returns false if there is none.
func (c *Kernel) certifiedHeld() (message.Point, bool) {
	s := min(c.prepares.certified(), c.held)
	if s < c.base.Seq || s == 0 || c.prepares.certified() == 0 {
		return message.Point{}, false
	}
	return c.ownPoint(s), true
}

// sealPrepareCert builds the highest PC whose blocks are durable here, and logs it. This must happen before a COMMIT or
// VIEW-CHANGE refers to that PC (spec N4, N7, V2).
func (c *Kernel) sealPrepareCert() {
	p, ok := c.certifiedHeld()
	if !ok || (c.pc != nil && c.pc.Rank().Compare(message.Rank{Epoch: c.epoch, View: c.view, Seq: p.Seq}) >= 0) {
		return
	}
	votes, top := c.certVotes(c.prepares.on(), c.prepares.needed, c.base.Seq, p)
	if votes == nil {
		return // p lies below low, so the headers that join the votes are gone
	}
	c.pc = &message.PrepareCert{
		Epoch: c.epoch, View: c.view, Base: c.base.Seq, Seq: p.Seq, Chain: p.Chain,
		Links: c.linksBetween(p, top), Votes: votes,
	}
	c.persist(Record{Kind: RecordPrepare, Message: c.pc})
}

// voteCommit signs a COMMIT for the highest PC of the entered view, at most once per turn, and only if it extends the
// last COMMIT (spec N4).
func (c *Kernel) voteCommit() {
	c.sealPrepareCert()
	if c.pc == nil || c.pc.View != c.view || !c.holdsCertified() {
		return
	}
	p := c.pc.Point()
	if p.Seq <= c.commit.Seq {
		return
	}
	if c.commit.Seq != 0 && !c.extends(p, c.commit) {
		return
	}
	c.commit = p
	c.sendCommit()
	c.policy.Voted(message.KindCommit)
	if p.Seq < c.proofs.stable {
		c.commit = c.ownPoint(c.proofs.stable) // a restart begins there; see liftToLow
	}
}

// sendCommit signs and broadcasts the COMMIT for c.commit.
func (c *Kernel) sendCommit() {
	c.outbox.commit = &message.Commit{Epoch: c.epoch, View: c.view, Seq: c.commit.Seq, Chain: c.commit.Chain, Signer: c.cfg.Self}
	c.sign(c.outbox.commit)
	c.broadcast(c.outbox.commit)
}

// holdsCertified reports whether the highest PC lies on the local chain and its blocks are logged. It double-checks the
// precondition of a COMMIT (spec N4).
func (c *Kernel) holdsCertified() bool {
	return c.own[c.pc.Seq] == c.pc.Chain && c.pc.Seq <= c.held
}

// decideMore decides the blocks that a waiting CC or the COMMITs on the local chain certify (spec N5).
func (c *Kernel) decideMore() {
	if c.wantCC != nil {
		c.adopt(c.wantCC)
	}
	if s := c.commits.certified(); s > c.decided.Seq && !c.mode.gap {
		c.decide(c.ownPoint(s), c.view)
	}
}

// decide moves the end of the decided chain to p. The blocks up to p must be known and on the local chain.
func (c *Kernel) decide(p message.Point, view message.View) {
	from := c.decided
	c.decided = p
	c.policy.Decided(from)
	c.extendHeld()
	if view > c.branchesDropped {
		c.dropBranches(view)
	}
}

// sealCommitCert builds the CC for what the COMMITs of the entered view have decided. It runs once per turn, and before
// a view change discards those votes.
func (c *Kernel) sealCommitCert() {
	s := c.commits.certified()
	if s != 0 && c.view > c.branchesDropped {
		c.dropBranches(c.view) // a CC of this view exists, even if its point was already decided
	}
	if s == 0 || c.mode.gap || (c.cc != nil && c.cc.Seq >= s) {
		return
	}
	c.proveCommit(c.view, c.ownPoint(s), c.commits.on())
}

// proveCommit builds a CC for p from the votes of the given view, and adopts it. It clears the other entries of votes.
func (c *Kernel) proveCommit(view message.View, p message.Point, votes []vote) {
	if c.cc != nil && c.cc.Seq >= p.Seq {
		return
	}
	for i := range votes {
		if votes[i].view != view {
			votes[i] = vote{}
		}
	}
	list, top := c.certVotes(votes, c.commits.needed, 0, p)
	if list == nil {
		return
	}
	c.adopt(&message.CommitCert{
		Epoch: c.epoch, View: view, Seq: p.Seq, Chain: p.Chain, Links: c.linksBetween(p, top), Votes: list,
	})
}

// adopt decides the point of a valid CC and all its ancestors, whatever view this replica is in (spec N5). If headers
// are missing, the CC is kept in wantCC until they arrive.
func (c *Kernel) adopt(m *message.CommitCert) {
	p := m.Point()
	switch {
	case p.Seq <= c.low.Seq:
		return
	case p.Seq > c.decided.Seq:
		if !c.extendTo(p, m) {
			return
		}
		c.decide(p, m.View)
	case c.own[p.Seq] != p.Chain:
		c.haltAsForked(&ForkedError{Decided: c.ownPoint(p.Seq), Other: p, Conflict: m})
		return
	}
	if c.wantCC != nil && c.wantCC.Seq <= p.Seq {
		c.wantCC = nil
	}
	if c.cc == nil || c.cc.Seq < p.Seq {
		c.cc = m
	}
}

// forkAt describes the conflict of a decided point with another, whose certificate may be nil.
func forkAt(decided, other message.Point, proof message.Message) *ForkedError {
	e := &ForkedError{Decided: decided, Other: other}
	e.Conflict, _ = proof.(*message.CommitCert)
	e.Stable, _ = proof.(*message.CheckpointCert)
	return e
}

// extendTo makes the local chain contain p, which is proven to be decided. It returns false while headers are missing.
// If p conflicts with a decided block, it halts the replica and returns false.
func (c *Kernel) extendTo(p message.Point, proof message.Message) bool {
	if p.Seq <= c.top && c.own[p.Seq] == p.Chain && !c.mode.gap {
		return true
	}
	blocks := c.path(p, c.decided.Seq)
	if blocks == nil {
		if m, ok := proof.(*message.CommitCert); ok && m != nil && (c.wantCC == nil || c.wantCC.Seq < p.Seq) {
			c.wantCC = m
		}
		return false
	}
	if blocks[0].parent != c.decided.Chain {
		c.haltAsForked(forkAt(c.decided, p, proof))
		return false
	}
	if c.mode.gap && p.Seq < c.base.Seq {
		for _, n := range blocks { // the decided side of the gap grows
			c.cover(n)
			c.own[n.point.Seq] = n.point.Chain
		}
		return true
	}
	if !c.onPath(blocks, c.tip) {
		c.closePrepares()
	}
	if c.isOwn(p) {
		p = c.ownPoint(c.top) // the blocks above p extend it, and stay
	}
	c.switchChain(p)
	return true
}

// onPath reports whether q is already decided, lies on blocks, or extends the last of them.
func (c *Kernel) onPath(blocks []*Block, q message.Point) bool {
	if q.Seq <= c.decided.Seq {
		return true
	}
	if q.Seq > blocks[len(blocks)-1].point.Seq {
		return c.extends(q, blocks[len(blocks)-1].point)
	}
	return blocks[q.Seq-c.decided.Seq-1].point == q
}

// dispatch hands decided blocks to execution in order, as far as their bodies are here (spec N6). The blocks and the
// proof of their decision are in this or an earlier Persist.
func (c *Kernel) dispatch() {
	end := min(c.decided.Seq, c.held, c.provenTo())
	if c.dispatched < end {
		c.out.Execute = slices.Grow(c.out.Execute, int(end-c.dispatched))
	}
	for c.dispatched < end {
		n := c.ownBlock(c.dispatched + 1)
		c.assert(n != nil && n.logged && n.payload != nil, "block for execution is not held")
		c.dispatched++
		c.out.Execute = append(c.out.Execute, Decided{
			Block: message.Block{Header: n.header, Payload: n.payload}, Parent: n.parent, Point: n.point,
			Old: c.isOld(n.point.Seq),
		})
	}
}

// isOld reports whether a weak quorum has decided a whole window beyond block s. A correct member is among them, and no
// window reaches that far before f+1 correct members have executed s. The first f+1 to do so cannot have found it old, so
// its clients need no reply from this replica. A smaller lead shows no such thing, whatever the interval (spec N6, X2).
func (c *Kernel) isOld(s message.Seq) bool {
	return c.power(func(i int) bool { return c.reports[i].decided >= s+2*c.cfg.Interval }) >= c.sys.Weak()
}

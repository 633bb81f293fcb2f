package pacemaker

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// shortTerm ends a view early if anybody complains (spec T13). No backup can tell whether a primary is slow for a client
// that it does not hear from, so a complaint needs no proof. A false one only makes the term short, which costs little
// unless blocks queue on the links. The term then stays long (queue.go).
type shortTerm struct {
	began       clock.Instant     // when a quorum had left the earlier views; zero until then
	complained  clock.Instant     // the first complaint about this view, or zero
	complainant message.PublicKey // its sender
	over        bool              // this replica has acted on it
}

// termQueues is how many times longer than the queue of blocks a short term is, because a hand-over empties and refills that.
const termQueues = 256

// OnComplaint notes a complaint. An early one concerns the previous primary. The view need not be entered, or V6 would let
// a primary keep it by feigning a pull.
func (c *Pacemaker) OnComplaint(from message.PublicKey) {
	s := &c.short
	soleVoter := c.Primary(c.Target()+1) == c.Primary(c.Target())
	if s.complained.IsZero() && !s.began.IsZero() && c.Now.Sub(s.began) >= c.Floor && !soleVoter && !c.Learner() {
		s.complained = c.Now
		s.complainant = from
	}
}

// shortEnd returns when a complaint ends the term, or zero.
func (c *Pacemaker) shortEnd() clock.Instant {
	s := &c.short
	if s.complained.IsZero() {
		return clock.Instant{}
	}
	length := max(termTimeouts*c.peers.UnloadedTimeout(), termQueues*(c.queue.former-c.Floor/16))
	if length >= c.termConfigured {
		return clock.Instant{}
	}
	return part.Latest(s.began.Add(length), s.complained)
}

// shortDeadline returns when checkShortTerm must act, or zero. The backups give the primary half a timeout to hand over.
func (c *Pacemaker) shortDeadline() clock.Instant {
	end := c.shortEnd()
	switch {
	case c.short.over || end.IsZero():
		return clock.Instant{}
	case c.Leads():
		return end
	}
	return end.Add(c.peers.UnloadedTimeout() / 2)
}

// shortDue reports whether a complaint is about to end the view. The primary's term may have begun a little earlier.
func (c *Pacemaker) shortDue() bool {
	end := c.shortEnd()
	return c.short.over || !end.IsZero() && end.Sub(c.Now) <= c.peers.UnloadedTimeout()/8
}

// suspectsForComplaint reports whether this replica suspects a primary whose short term is over.
func (c *Pacemaker) suspectsForComplaint() bool { return c.short.over && !c.Leads() }

// checkShortTerm runs once per turn.
func (c *Pacemaker) checkShortTerm() {
	s := &c.short
	if s.began.IsZero() && (!c.ChangingView() || c.ChangePower() >= c.Quorums.Quorum()) {
		s.began = c.Now
	}
	// A complaint that has not ended the view has reached too few replicas. An idle one must not suspect for ever.
	if !s.complained.IsZero() && c.Now.Sub(s.complained) >= c.termLength()+c.termGrace() && !c.termEnded() {
		*s = shortTerm{began: s.began}
	}
	if c.pool.Complain() {
		c.OnComplaint(c.Members.At(c.Self).Key)
	}
	if !c.Due(c.shortDeadline()) {
		return
	}
	s.over = true
	switch {
	case !c.Leads():
		c.suspect()
	case !c.termEnded():
		c.term.endedAt = c.Now
	}
}

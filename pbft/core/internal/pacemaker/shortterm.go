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
	members     message.MemberSet // whose reports in this view were complaints, or would have been at a backup
	over        bool              // this replica has acted on a complaint
	follows     bool              // nobody has complained, but the other terms were short (fairshare.go)
}

// earlierTerms is what earlier views mean for a short term.
type earlierTerms struct {
	resting message.MemberSet // the members that have complained about the last entered view

	// A primary can earn a long term by overloading its predecessor. The views up to owedTo then last as long as its own
	// has, or it could lead most of the time by complaining about all others.
	owed   clock.Duration
	owedTo message.View

	turns []clock.Duration // by member, how long its last turn lasted; 0 if that says nothing
}

// termQueues is how many times longer than the queue of blocks a short term is, because a hand-over empties and refills that.
const termQueues = 256

// heedsComplaints reports whether a complaint would concern the target view, and not the previous one. The view need not
// be entered, or V6 would let a primary keep it by feigning a pull. A sole voter has no term.
func (c *Pacemaker) heedsComplaints() bool {
	began := c.short.began
	return !began.IsZero() && c.Now.Sub(began) >= c.Floor && c.Primary(c.Target()+1) != c.Primary(c.Target()) && !c.Learner()
}

// OnComplaint notes a client's complaint.
func (c *Pacemaker) OnComplaint(from message.PublicKey) {
	s := &c.short
	if (s.complained.IsZero() || s.follows && !s.over) && c.heedsComplaints() {
		s.complained = c.Now
		s.complainant = from
		s.follows = false
	}
}

// OnOverdue is called if member i reports a request that it has submitted as overdue. At a backup that is a complaint,
// whereas the primary gets every overdue request. No member shortens two terms in a row.
func (c *Pacemaker) OnOverdue(i int) {
	if !c.heedsComplaints() || c.earlier.resting.Has(i) || c.executionLags() {
		return
	}
	c.short.members.Add(i)
	if c.Primary(c.Target()) != c.Self {
		c.OnComplaint(c.Members.At(i).Key)
	}
}

// executionLags reports whether a slow application may be what holds up the primary. Members then report their requests to
// all under every primary (spec T9), which is no reason to keep the terms short.
func (c *Pacemaker) executionLags() bool {
	return c.Applied() < c.Dispatched() && c.Now.Sub(c.Block(c.Applied()+1).Notes.Dispatched) >= c.Floor/4
}

// leastLength returns the length of a short term in a view, if blocks have not queued.
func (c *Pacemaker) leastLength(v message.View) clock.Duration {
	least := termTimeouts * c.peers.UnloadedTimeout()
	if v <= c.earlier.owedTo {
		return max(least, c.earlier.owed)
	}
	return least
}

func (c *Pacemaker) queueLength() clock.Duration { return termQueues * (c.queue.former - c.Floor/16) }

// shortEnd returns when a complaint ends the term, or zero.
func (c *Pacemaker) shortEnd() clock.Instant {
	s := &c.short
	if s.complained.IsZero() {
		return clock.Instant{}
	}
	length := max(c.leastLength(c.timing.target), c.queueLength())
	if s.follows {
		length = max(length, c.fairLength())
	}
	if length >= c.termConfigured {
		return clock.Instant{}
	}
	return part.Latest(s.began.Add(length), s.complained)
}

// closeShortTerm is called when a view is left.
func (c *Pacemaker) closeShortTerm(left message.View) {
	s := &c.short
	earned := min(c.Now.Sub(s.began), c.queueLength(), c.termConfigured)
	c.forgetSkippedTurns(left)
	if !s.complained.IsZero() && !s.follows && earned > c.leastLength(left) {
		c.earlier.owed = earned
		c.earlier.owedTo = c.queue.source + c.voters() - 1 // a primary that lets blocks queue must earn nothing for itself
	}
	if c.queue.entered {
		c.earlier.resting = s.members
	}
	*s = shortTerm{}
}

func (c *Pacemaker) voters() (count message.View) {
	for i := range c.N {
		if c.Quorums.Power(i) > 0 {
			count++
		}
	}
	return count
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
		*s = shortTerm{began: s.began, members: s.members}
	}
	c.followShortTerms()
	if c.pool.Complain() {
		c.OnOverdue(c.Self)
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

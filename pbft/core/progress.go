package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// obligation says why a replica expects another decision (spec T1).
type obligation uint8

const (
	owedNothing  obligation = iota
	owedDecision            // a block is accepted or inherited, and undecided
	owedProposal            // a request is pending, or the epoch needs more blocks to end (spec G5)
)

// obligation returns what this replica expects of the entered view.
func (c *Core) obligation() obligation {
	switch {
	case max(c.tip.Seq, c.base.Seq) > max(c.decided.Seq, c.cfg.Root.Seq):
		return owedDecision
	case c.pool.oldest() != nil, c.decided.Seq < c.end:
		return owedProposal
	}
	return owedNothing
}

// armProgressTimer keeps the progress timer running while there is an obligation. A decision has stopped it, so it then
// starts again (spec T1). It runs once per turn.
func (c *Core) armProgressTimer() {
	t := &c.timing
	t.shorten(c.now)
	if c.changingView() {
		return
	}
	c.expireOldest()
	c.noteHeldUp()
	if !c.owesFromEntry() {
		c.noteProgress() // the last such obligation may have ended without a decision in this turn
		t.lowerBackoff(c.now)
	}
	t.owed = c.obligation()
	switch {
	case t.owed == owedNothing:
		t.stopProgress()
	case t.since.IsZero():
		t.since = c.now
		t.progress = t.start(c.now)
	}
}

// noteHeldUp records until when this replica could not tell whether the primary is to blame. The blocks that it has yet
// to decide or execute may end its obligation, and nobody can propose beyond a full window (spec T1).
func (c *Core) noteHeldUp() {
	t := &c.timing
	held := c.applied < c.decided.Seq || c.decided.Seq >= c.high() || c.weakDecided() > c.decided.Seq
	held = held || c.voterLacksBase()
	if held || t.heldUp {
		t.heldUpTo = latest(t.heldUpTo, c.now)
	}
	t.heldUp = held
}

// onProgressTimer suspects the primary. One that answers pings first gets a whole timeout after this replica was last
// held up (spec T1).
func (c *Core) onProgressTimer() {
	t := &c.timing
	until := t.start(t.heldUpTo)
	if p := c.primary(c.view); p != c.self {
		until = earliest(until, t.start(c.peers[p].answered))
	}
	if c.now.Before(until) {
		t.progress = until
		return
	}
	t.progress = clock.Instant{}
	t.suspected = true
	c.suspect()
}

// Awaits reports whether a request that had arrived by the given time is still an obligation (spec T1, X11).
func (c *Core) Awaits(arrived clock.Instant) bool {
	x := c.pool.oldest()
	return x != nil && !x.arrived.After(arrived)
}

// owesFromEntry reports whether the base of the entered view is undecided, or the request that was the oldest on
// entering it is still pending.
func (c *Core) owesFromEntry() bool {
	x := c.pool.oldest()
	return c.decided.Seq < c.base.Seq || x != nil && x.key == c.timing.inherited
}

// noteProgress records that the entered view has succeeded, if it has decided something or is idle after a timeout, and
// owes nothing from its entry. Views that decide only other things would otherwise keep the timeout too short (spec
// T3).
func (c *Core) noteProgress() {
	t := &c.timing
	if c.changingView() || c.owesFromEntry() {
		return
	}
	if t.decidedIn == c.view || c.obligation() == owedNothing && c.now.Sub(t.entered) >= t.timeout() {
		t.succeeded = true
		clear(t.failed)
	}
}

// waited returns the age of the oldest obligation, counting a block's from the last decision.
func (c *Core) waited() (age clock.Duration) {
	if since := c.timing.since; !since.IsZero() {
		age = c.now.Sub(since)
	}
	if x := c.pool.oldest(); x != nil {
		age = max(age, c.now.Sub(x.arrived))
	}
	return age
}

// weakDecided returns the highest seq that a weak quorum of peers reports as decided. At least one of them is correct.
func (c *Core) weakDecided() message.Seq {
	s, _ := quantile(c, c.sys.Weak(), c.isPeer, func(i int) message.Seq { return c.peers[i].status.Decided }, descending)
	return s
}

// knownDecided returns the highest seq that this replica or a weak quorum has decided.
func (c *Core) knownDecided() message.Seq { return max(c.decided.Seq, c.weakDecided()) }

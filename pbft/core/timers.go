package core

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Measured gives the core two inputs of its timeouts (spec T2). cost is the 99th percentile of the time of a local
// sync, and push is any further time to allow for. Zero means unknown. The core measures the rate of the links itself.
func (c *Core) Measured(cost, push clock.Duration) { c.timing.syncCost, c.timing.extra = cost, push }

// quorumRTT returns Q of T2: the smallest r such that this replica and the peers with an estimate of at most r form a
// quorum. The primary's latency alone never determines it. It is 0 while too few estimates are known.
func (c *Core) quorumRTT() clock.Duration {
	known := func(i int) bool { return i == c.self || c.peers[i].rto.known } // a replica's own estimate is zero
	q, _ := quantile(c, c.sys.Quorum(), known, func(i int) clock.Duration { return c.peers[i].rto.rto() }, cmp.Compare)
	return q
}

// shortestRoundTrip is like quorumRTT, for each peer's shortest recent round trip, which load does not inflate.
func (c *Core) shortestRoundTrip() clock.Duration {
	known := func(i int) bool { return i == c.self || c.peers[i].least > 0 }
	d, _ := quantile(c, c.sys.Quorum(), known, func(i int) clock.Duration { return c.peers[i].least }, cmp.Compare)
	return d
}

// restartTimers resets the timers for a new target view (spec T3, V6).
func (c *Core) restartTimers() {
	c.timing.onTarget(c.now, c.target)
	c.rest = rest{}
	c.pipeline = pipeline{since: c.now}
	c.delivery = delivery{}
	c.trials = trials{}
	c.backlog = backlog{quickest: c.backlog.quickest}
	c.awaitNewView()
}

// awaitNewView starts the NEW-VIEW timer once a quorum has sent VIEW-CHANGEs for the target view or a later one.
// Waiting for the quorum keeps an isolated replica from running ahead (spec V6).
func (c *Core) awaitNewView() {
	t := &c.timing
	if !c.changingView() || !t.newView.IsZero() || t.suspected {
		return
	}
	if c.changePower() >= c.sys.Quorum() {
		t.newView = t.start(c.now)
	}
}

// changePower adds up the power of the members whose VIEW-CHANGE is for the target view or a later one.
func (c *Core) changePower() uint64 {
	return c.power(func(i int) bool { return c.changes.newest[i] != nil && c.changes.newest[i].View >= c.target })
}

// armProgressTimer finds the oldest obligation, and restarts the progress timer if that has changed (spec T1). It runs
// once per turn.
func (c *Core) armProgressTimer() {
	t := &c.timing
	t.shorten(c.now)
	if c.changingView() {
		if t.forwardAt.IsZero() && c.pool.oldest() != nil {
			t.forwardAt = c.now.Add(t.timeout() / 2)
		}
		return
	}
	if end := c.primaryHigh(); c.decided.Seq >= end {
		t.fullAt, t.fullTo = c.now, end
	}
	o, ok := c.oldestObligation()
	if !c.owesFromEntry() {
		c.noteProgress() // the last such obligation may have ended without a decision in this turn
		t.lowerBackoff(c.now, c.view)
	}
	switch {
	case !ok:
		t.watch(o)
		t.since, t.forwardAt = clock.Instant{}, clock.Instant{}
	case o != t.oldest:
		t.watch(o)
		t.since, t.progress = c.now, t.start(c.now)
		if t.forwardAt.IsZero() || !c.owesFromEntry() { // otherwise short views could keep the request from the others
			t.forwardAt = c.now.Add(t.length / 2)
		}
	case t.fired:
		c.judgePrimary()
	case t.excusedTo != 0 && c.decided.Seq >= t.excusedTo && !t.suspected:
		c.onProgressTimer()
	}
}

// Awaits reports whether a request that had arrived by the given time is still an obligation (spec T1, X11).
func (c *Core) Awaits(arrived clock.Instant) bool { return c.pool.holdsFrom(arrived) }

// owesFromEntry reports whether an obligation that this replica held on entering its view is still unmet.
func (c *Core) owesFromEntry() bool {
	return c.decided.Seq < c.base.Seq || c.pool.holdsFrom(c.timing.entered)
}

// noteProgress keeps the entered view from raising the backoff, if it has decided something and has met the obligations
// that it began with. Views that decide only other things would otherwise keep the timeout too short (spec T3).
func (c *Core) noteProgress() {
	if t := &c.timing; t.decidedIn == c.view && !c.owesFromEntry() {
		t.rebaseBackoff(c.view)
	}
}

// oldestObligation returns what must be decided next, or false if there is no obligation (spec T1).
func (c *Core) oldestObligation() (obligation, bool) {
	end := max(c.tip.Seq, c.base.Seq)
	r := c.pool.oldest()
	for r != nil && c.expire(r) {
		r = c.pool.oldest() // a request that no correct replica would accept is no obligation
	}
	switch w := c.cfg.Window; {
	case c.decided.Seq < c.end: // a timeout for each block would let a primary stretch the epoch to 2K timeouts (spec G5)
		return obligation{fill: min((c.decided.Seq/w+1)*w, c.end)}, true
	case end > max(c.decided.Seq, c.cfg.Root.Seq) && (r == nil || !r.arrived.Before(c.acceptedAt(c.decided.Seq+1))):
		return obligation{block: c.decided.Seq + 1}, true
	case r != nil:
		return obligation{request: r.key}, true
	}
	return obligation{}, false
}

// acceptedAt returns when the block at s was accepted, or zero if it was inherited or pulled.
func (c *Core) acceptedAt(s message.Seq) clock.Instant {
	if n := c.ownBlock(s); n != nil {
		return n.accepted
	}
	return clock.Instant{}
}

// primaryHigh estimates the highest seq that the primary can propose. The primary's window starts at its own stable
// checkpoint, and its application may be slower than this replica's. Its reported checkpoint is believed only while its
// statuses arrive and the local application is behind too. A faulty primary that claims a full window is therefore
// suspected once nothing is left to execute (spec T1, T4).
func (c *Core) primaryHigh() message.Seq {
	high, p, floor := c.high(), &c.peers[c.primary(c.view)], c.timing.floor
	k := c.cfg.Interval
	end := (max(min(p.status.Stable, high)+2*k, c.tip.Seq) + k - 1) / k * k // or a claim could follow the tip block by block
	if end >= high || c.applied == c.decided.Seq || p.heard.IsZero() || c.now.Sub(p.heard) > floor {
		return high
	}
	if next := c.ownBlock(c.applied + 1); next == nil || c.now.Sub(next.accepted) <= floor/8 {
		return high
	}
	return end
}

// weakDecided returns the highest seq that a weak quorum of peers reports as decided. At least one of them is correct.
func (c *Core) weakDecided() message.Seq {
	s, _ := quantile(c, c.sys.Weak(), c.isPeer, func(i int) message.Seq { return c.peers[i].status.Decided }, descending)
	return s
}

// onLate postpones the running timer after a pause of this process, at most twice (spec T5).
func (c *Core) onLate(late clock.Duration) {
	t := &c.timing
	if !t.paused(late) || t.postponed >= 2 {
		return
	}
	t.postponed++
	c.stats.Pauses++
	to := c.now.Add(min(late, t.timeout()/2))
	for _, timer := range []*clock.Instant{&t.progress, &t.newView} {
		if !timer.IsZero() && timer.Before(to) {
			*timer = to
		}
	}
}

func (c *Core) due(at clock.Instant) bool { return !at.IsZero() && !c.now.Before(at) }

// onTimers fires the timers that are due.
func (c *Core) onTimers() {
	t := &c.timing
	if c.due(t.statusAt) {
		wait := t.floor / 2 // an upper bound, so that a wrong estimate is soon corrected
		if c.needsRepeat() {
			wait = min(wait, t.repeatInterval())
		}
		t.statusAt = c.now.Add(wait)
		c.ping()
	}
	if c.due(t.forwardAt) {
		t.forwardAt = c.now.Add(t.timeout() / 2)
		if t.oldest.fill == 0 { // no request is timed then, and copies would delay the votes on slow links (spec G5)
			c.forwardOldest()
		}
	}
	if c.due(t.progress) {
		c.armProgressTimer() // the obligation may have been met in this turn
	}
	if c.due(t.progress) {
		c.onProgressTimer()
	}
	if c.due(t.newView) {
		t.newView, t.suspected = clock.Instant{}, true
		c.suspect()
	}
	if c.due(t.repeatAt) {
		t.repeatAt = clock.Instant{}
		c.repeat()
	}
	if c.due(c.pulls.due) {
		c.pull()
	}
}

// knownDecided returns the highest seq that this replica or a weak quorum has decided.
func (c *Core) knownDecided() message.Seq { return max(c.decided.Seq, c.weakDecided()) }

// onProgressTimer fixes the point up to which this replica catches up before it judges the primary. The point does not
// move, so neither peers that are always ahead nor blocks that are always unexecuted protect the primary (spec T1).
func (c *Core) onProgressTimer() {
	t := &c.timing
	t.progress, t.fired, t.catchUpTo = clock.Instant{}, true, c.knownDecided()
	c.judgePrimary()
}

// judgePrimary suspects the primary for the oldest obligation, once this replica has caught up. For an accepted block,
// or if the primary is silent, it is enough to have decided that point. Otherwise it must be executed, which may show
// that the primary was right to refuse the request.
//
// A primary also cannot propose while its window is full and waits for a checkpoint. Once the window moves, it gets a
// whole timeout, or as many blocks as the overdue requests of all members need. The second limit matters if execution
// is slower than agreement, because the window is then full all the time (spec T1).
func (c *Core) judgePrimary() {
	t := &c.timing
	accepted, p := t.oldest.block != 0, c.primary(c.view)
	down := p != c.self && c.silent(&c.peers[p])
	if c.decided.Seq < t.catchUpTo || c.applied < t.catchUpTo && !accepted && !down {
		return
	}
	t.fired = false
	if until := t.start(t.fullAt); !accepted && !t.fullAt.IsZero() && c.now.Before(until) {
		t.excusedTo = cmp.Or(t.excusedTo, max(t.fullTo+message.Seq(overdueMax*c.n), t.oldest.fill))
		if c.decided.Seq < t.excusedTo {
			t.progress = until
			return
		}
	}
	t.suspected = true
	c.suspect()
}

// armRepeatTimer keeps the repeat timer running exactly while there is something to repeat (spec S3).
func (c *Core) armRepeatTimer() {
	t := &c.timing
	switch {
	case !c.needsRepeat():
		t.repeatAt = clock.Instant{}
	case t.repeatAt.IsZero():
		t.repeatAt = c.now.Add(t.repeatInterval())
	default:
		t.repeatAt = t.shortenRepeat(c.now, t.repeatAt)
	}
}

// deadline returns the earliest timer.
func (c *Core) deadline() clock.Instant {
	t := &c.timing
	first := clock.Instant{}
	for _, d := range []clock.Instant{t.statusAt, t.forwardAt, t.progress, t.newView, t.repeatAt, t.turnaround.checkAt, c.pulls.due, c.pipeline.until, c.rest.deadline()} {
		if !d.IsZero() && (first.IsZero() || d.Before(first)) {
			first = d
		}
	}
	return first
}

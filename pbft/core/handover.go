package core

import "github.com/twothirds-bft/twothirds/clock"

// Retire tells the core that its process is about to stop. From now on it proposes nothing, and resigns whenever it is
// the primary (spec V8). The driver goes on as usual until Retired reports true or its own time limit has passed, and
// then calls Stop.
func (c *Core) Retire(now clock.Instant) {
	c.advanceClock(now)
	if !c.retiring() && c.primary(c.target) == c.self && c.replaceable() {
		c.mode.retiredAt = c.now
	}
}

// Retired reports whether a process that has called Retire has nothing left to wait for. That is so once it has entered
// the view of another primary, the requests that it held then are decided, and a quorum of the others has got as far.
// It is also so if it had nothing to hand over, or if the others cannot go on without it (spec V8).
func (c *Core) Retired() bool {
	if !c.retiring() || !c.replaceable() {
		return true
	}
	if c.changingView() || c.leads() || c.decided.Seq < c.base.Seq || c.Awaits(c.timing.entered) {
		return false
	}
	return c.peerPower(func(p *peer) bool { return p.status.Entered >= c.view && p.status.Decided >= c.base.Seq }) >= c.sys.Quorum()
}

func (c *Core) retiring() bool { return !c.mode.retiredAt.IsZero() }

// replaceable reports whether this replica votes, and the others that answer pings form a quorum without it.
func (c *Core) replaceable() bool {
	return c.participates() && !c.isLearner() && c.answeringPower() >= c.sys.Quorum()
}

// handOver resigns once this replica has signed the COMMIT for its last block, or when the time for that is over. The
// view change then runs while the COMMITs travel (spec V8, T8).
func (c *Core) handOver() {
	t := &c.timing
	if c.retiring() && !c.leads() {
		t.statusAt = earliest(t.statusAt, c.now.Add(max(t.quorumRTT, t.floor/64))) // Retired waits for the answers
	}
	at := c.resignsAt()
	if !at.IsZero() && (max(c.decided.Seq, c.commit.Seq) >= c.top || c.due(at)) {
		c.resign()
		c.pool.forwardIfSmall()
	}
}

// resignsAt returns when a primary that is handing over leaves its undecided blocks to the view change, or zero.
func (c *Core) resignsAt() clock.Instant {
	switch {
	case !c.handingOver() || !c.leads():
		return clock.Instant{}
	case c.retiring():
		return c.mode.retiredAt.Add(c.timing.repeatInterval())
	}
	return c.term.endedAt.Add(c.timing.timeout())
}

func (c *Core) handingOver() bool { return c.retiring() || c.termEnded() }

// declines reports whether this replica should resign from the target view instead of beginning it (spec V8, V10). A
// lag that the last primary may have caused is no reason, or a faulty one could cancel the terms of its successors.
func (c *Core) declines() bool {
	return c.retiring() || c.avoidsPrimary() || c.farBehind() && !c.mode.keptUp
}

// noteKeptUp updates keptUp and away from the statuses of the peers.
func (c *Core) noteKeptUp() {
	reporting := c.peerPower(func(p *peer) bool { return !p.heard.IsZero() && !c.silent(p) })
	informed := c.sys.Power(c.self)+reporting >= c.sys.Quorum()
	c.mode.away = !informed
	c.mode.keptUp = informed && (c.mode.keptUp || !c.farBehind())
}

// farBehind reports whether a weak quorum has decided more than an interval beyond this replica. Silent members do not
// count: their turns are skipped (spec V9), so the views would spin if all others declined in their favour.
func (c *Core) farBehind() bool {
	return c.peerPower(func(p *peer) bool { return !c.silent(p) && p.status.Decided > c.decided.Seq+c.cfg.Interval }) >= c.sys.Weak()
}

// resign leaves the target view, whose primary this replica is. The others follow its VIEW-CHANGE (spec V1).
func (c *Core) resign() {
	c.leave(c.target+1, nil)
	c.followResignations()
}

// silent reports whether a peer has answered no ping for a whole timeout. Learners answer none (spec R4).
func (c *Core) silent(p *peer) bool { return c.now.Sub(p.answered) > c.timing.timeout() }

// answeringPower adds up the power of the peers that are not silent.
func (c *Core) answeringPower() uint64 {
	return c.peerPower(func(p *peer) bool { return !c.silent(p) })
}

// primaryDown reports whether the primary of the target view is known to be down (spec V9). If no quorum answers, the
// silence is more likely due to this replica's own links, or to a pause of its process.
func (c *Core) primaryDown() bool {
	i := c.primary(c.target)
	if vc := c.changes.newest[i]; i == c.self || vc != nil && vc.View >= c.target {
		return false
	}
	return c.silent(&c.peers[i]) && c.sys.Power(c.self)+c.answeringPower() >= c.sys.Quorum()
}

// skipDownPrimary fires the timer that waits for a new primary, if that primary is known to be down (spec V9). The
// first view of an epoch has no NEW-VIEW, so there it is the progress timer until the first block arrives.
func (c *Core) skipDownPrimary() {
	t := &c.timing
	timer := &t.newView
	if c.epoch > 0 && c.target == 0 && c.tip == c.cfg.Root && c.decided == c.cfg.Root && c.weakDecided() <= c.decided.Seq {
		timer = &t.progress
	}
	if !timer.IsZero() && c.primaryDown() {
		*timer, t.suspected, t.skipped = clock.Instant{}, true, true
		c.suspect()
	}
}

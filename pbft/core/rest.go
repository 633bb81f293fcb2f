package core

import (
	"math"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// rest makes a saturated primary leave a share of its time unused while a voter needs that to catch up (spec B6). It
// counts time and not bytes, so it works whether links, processors or the application are the limit.
//
// Queues would hide a mere pause between proposals. A rest therefore drains the pipeline first, and then pauses.
type rest struct {
	phase restPhase
	last  message.Seq   // the last block before the pause or, while refilling, before its end
	until clock.Instant // the end of the pause

	owed    clock.Duration // idle time that is due; negative if the last rest took more than its share
	counted clock.Instant  // owed covers the time up to here
	busyAt  clock.Instant  // from when the unfinished blocks count as work; zero if there are none
}

type restPhase uint8

const (
	working   restPhase = iota
	draining            // the primary waits for its blocks to finish
	pausing             // it waits for the time that it owes
	refilling           // it proposes again, and nothing new is decided yet
)

// workPerRest is the ratio of busy to idle time. It bounds what a member gains by pretending to lag.
const workPerRest = 10

// restOperations is like blockOperations, for the limit that a rest sets. Overdue requests pass, because they have
// waited for half a timeout already (spec T9).
func (c *Core) restOperations() int {
	switch {
	case c.rest.phase == working, c.rest.phase == refilling:
		return math.MaxInt
	case c.pool.hasOverdue():
		return 1
	}
	return 0
}

// lower halves a limit of B4 while the pipeline refills. Answers to pulls have taken the links during the pause, so a
// full flight could outlast a timeout if the members are far apart.
func (r *rest) lower(limit int) int {
	if r.phase == refilling {
		return limit / 2
	}
	return limit
}

// deadline returns the end of the current pause, or zero.
func (r *rest) deadline() clock.Instant {
	if r.phase != pausing {
		return clock.Instant{}
	}
	return r.until
}

// count adds the time since the last call to the balance. Idle time pays what is owed, but cannot be saved up.
func (r *rest) count(now clock.Instant) {
	var busy clock.Duration
	if !r.busyAt.IsZero() {
		busy = max(now.Sub(latest(r.counted, r.busyAt)), 0)
	}
	idle := now.Sub(r.counted) - busy
	if r.owed > 0 && r.phase != refilling { // planRest accounts for that phase
		r.owed = max(r.owed-idle, 0)
	}
	r.owed += busy / workPerRest
	r.counted = now
}

// planRest moves the primary through the phases of a rest. It runs before the proposals of each turn.
func (c *Core) planRest() {
	r, t := &c.rest, &c.timing
	// A rest that has begun runs to its end, or a member could withdraw its claim before the cost is counted.
	if !c.mayPropose() || r.phase == working && !c.voterNeedsRest() {
		*r = rest{owed: min(r.owed, 0)}
		return
	}
	r.count(c.now)
	if r.phase == refilling && c.decided.Seq > r.last {
		// The links were idle while the first block travelled, and each was idle for one of its two transfers.
		r.owed -= (c.now.Sub(r.until) + c.travelTime()) / 2
		r.phase = working
	}
	if r.phase == working && r.owed >= t.floor/32 && !c.trials.running { // a rest would spoil the trial (spec P2)
		r.phase = draining
		r.last = c.top
	}
	if r.phase == draining && c.finished() >= r.last {
		r.phase = pausing
		pause := max(r.owed-c.travelTime(), 0) // the links stay idle while the next block travels
		r.until = c.now.Add(min(pause, t.timeout()/4))
	}
	if r.phase == pausing && c.due(r.until) {
		r.phase = refilling
		r.last = c.top
		r.owed = min(r.owed, c.travelTime())
	}
}

// noteWork records whether the primary is busy until its next turn. It runs after the proposals of each turn.
func (c *Core) noteWork() {
	r := &c.rest
	r.busyAt = clock.Instant{}
	if !r.counted.IsZero() && c.finished() < c.top {
		r.busyAt = c.acceptedAt(c.finished() + 1).Add(c.travelTime())
	}
}

// travelTime returns the four message delays of a dispersed block, during which it occupies no link or processor.
func (c *Core) travelTime() clock.Duration { return 2 * c.shortestRoundTrip() }

// finished returns the last block that a rest does not have to wait for. If clients do not sign, nothing bounds the
// executor's backlog, and backups would depose a primary that waited for it (spec B5).
func (c *Core) finished() message.Seq {
	if c.cfg.Unsigned {
		return c.decided.Seq
	}
	return c.applied
}

// voterNeedsRest reports whether a rest would help some voter to catch up.
func (c *Core) voterNeedsRest() bool {
	return c.peerPower(func(p *peer) bool { return p.lag.needsRest() && !c.silent(p) }) > 0
}

package flow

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
func (t *Turn) restOperations() int {
	switch {
	case t.rest.phase == working, t.rest.phase == refilling:
		return math.MaxInt
	case t.Overdue:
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

// stop ends the accounting, but remembers if the last rest took more than its share.
func (r *rest) stop() { *r = rest{owed: min(r.owed, 0)} }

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
func (t *Turn) planRest() {
	r := &t.rest
	// A rest that has begun runs to its end, or a member could withdraw its claim before the cost is counted.
	if r.phase == working && !t.VoterLags {
		r.stop()
		return
	}
	r.count(t.Now)
	if r.phase == refilling && t.Decided > r.last {
		// The links were idle while the first block travelled, and each was idle for one of its two transfers.
		r.owed -= (t.Now.Sub(r.until) + t.travelTime()) / 2
		r.phase = working
	}
	if r.phase == working && r.owed >= t.Floor/32 && !t.trials.running { // a rest would spoil the trial (spec P2)
		r.phase = draining
		r.last = t.Top
	}
	if r.phase == draining && t.finished() >= r.last {
		r.phase = pausing
		pause := max(r.owed-t.travelTime(), 0) // the links stay idle while the next block travels
		r.until = t.Now.Add(min(pause, t.Timeout/4))
	}
	if r.phase == pausing && t.due(r.until) {
		r.phase = refilling
		r.last = t.Top
		r.owed = min(r.owed, t.travelTime())
	}
}

// travelTime returns the four message delays of a dispersed block, during which it occupies no link or processor.
func (t *Turn) travelTime() clock.Duration { return 2 * t.RoundTrip }

// finished returns the last block that a rest does not have to wait for. If clients do not sign, nothing bounds the
// executor's backlog, and backups would depose a primary that waited for it (spec B5).
func (t *Turn) finished() message.Seq {
	if t.Unsigned {
		return t.Decided
	}
	return t.Applied
}

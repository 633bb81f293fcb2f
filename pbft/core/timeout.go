package core

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// estimator is the retransmission timer of RFC 6298 for one peer.
type estimator struct {
	srtt, rttvar clock.Duration
	known        bool
}

func (e *estimator) sample(r clock.Duration) {
	if !e.known {
		e.srtt, e.rttvar, e.known = r, r/2, true
		return
	}
	e.rttvar += ((e.srtt - r).Abs() - e.rttvar) / 4
	e.srtt += (r - e.srtt) / 8
}

func (e *estimator) rto() clock.Duration { return e.srtt + 4*e.rttvar }

// timing holds a replica's timers and computes their durations (spec T2, T3, T5). The reactions to them are in
// timers.go and progress.go. A zero instant means that a timer is off.
type timing struct {
	floor, cap clock.Duration
	backoffMax int
	backoff    int          // the exponent k of T3
	target     message.View // the view for which the timers run
	succeeded  bool         // leaving that view is no failure
	failed     []bool       // by member: a view that it leads has failed since the last success
	decidedIn  message.View

	owed      obligation     // as of the last turn
	since     clock.Instant  // since when there has been an obligation and no decision; otherwise zero
	progress  clock.Instant  // T1
	length    clock.Duration // the timeout with which progress or newView was started
	postponed int            // how often a pause has postponed the running timer (spec T5)
	heldUp    bool           // this replica is catching up, executing, or waiting for a checkpoint
	heldUpTo  clock.Instant  // until when it last was, or will be during a warm-up
	entered   clock.Instant  // when the view was entered
	inherited requestKey     // the oldest request at that time
	suspected bool           // progress or newView fired, and what it waited for has not happened since
	skipped   bool           // it fired early, because the primary was known to be down (spec V9)
	newView   clock.Instant  // V6
	repeatAt  clock.Instant  // S3
	statusAt  clock.Instant  // S1

	suspectedAt clock.Instant
	armed       clock.Instant // deadline of the last Output
	nonce       uint64
	pinged      [pingsKept]clock.Instant // by nonce
	quorumRTT   clock.Duration           // Q of T2 as of the last ping, 0 while unknown
	syncCost    clock.Duration           // 99th percentile of the time to verify and sync, as the driver measured it
	extra       clock.Duration           // further time that the driver asks for
	baseRTT     clock.Duration           // least recent Q, which queues on the links do not inflate
	blockTime   clock.Duration           // moving average of the wait for a decision, counting that of a small block as zero
	busyFrom    clock.Instant            // the last decision, if it left blocks in flight
	distant     bool                     // the last PREPAREs took long enough for a sync (spec N7)

	calm calmPeriod

	invalidPieces bool // the primary of the target view has dispersed a block wrongly (spec P3)
}

// calmPeriod collects the statistics that decide whether the backoff decreases (spec T3). A period lasts for calmFor or
// one timeout, whichever is longer.
type calmPeriod struct {
	from   clock.Instant
	blocks int // blocks decided in the period
	slow   int // decisions at which timing.slow was true
}

const calmFor = 10 * clock.Second

func newTiming(cfg Config, n int, now clock.Instant) timing {
	t := timing{floor: cfg.TimeoutFloor, cap: cfg.TimeoutCap, failed: make([]bool, n)}
	for d := t.floor; d < t.cap && t.backoffMax < 62; d *= 2 {
		t.backoffMax++
	}
	t.calm.from, t.entered = now, now
	// Replicas that start together should not ping at the same time.
	t.statusAt = now.Add(t.floor / 8 * clock.Duration(cfg.Members.Index(cfg.Self)+1) / clock.Duration(n))
	return t
}

// unit is the timeout before back-off (spec T2).
func (t *timing) unit() clock.Duration {
	measured := 4*t.quorumRTT + 2*t.syncCost + t.extra
	return min(max(measured, t.floor), t.cap)
}

// trackMinimum follows the minimum of a series of round trips. The result rises slowly, because routes change.
func trackMinimum(least, sample clock.Duration) clock.Duration {
	if least == 0 {
		return sample
	}
	return min(least+least/1024, sample)
}

// slowSync is what a slow disk takes to sync a few bytes.
const slowSync = 10 * clock.Millisecond

// onPrepared records whether a sync would have fit between the acceptance of a block and its COMMIT (spec N7). That
// time is also long if the processors are busy, and roundTrip is if the disks are slow, so both must be. A pulled or
// inherited block has no acceptance time and is ignored.
func (t *timing) onPrepared(now, accepted clock.Instant, roundTrip clock.Duration) {
	if !accepted.IsZero() {
		t.distant = now.Sub(accepted) > slowSync && roundTrip > slowSync
	}
}

// timeout is the length of T1's and V6's timers (spec T3).
func (t *timing) timeout() clock.Duration {
	u := t.unit()
	for i := 0; i < t.backoff && u < t.cap; i++ {
		u *= 2
	}
	return min(u, t.cap)
}

// repeatInterval is the retransmission interval for messages and pulls (spec S3). Votes are late but not lost while a
// large block is in transit, and repeating them would take much of a narrow link.
func (t *timing) repeatInterval() clock.Duration {
	transit := min(2*t.blockTime, t.floor/2)
	return min(max(2*t.quorumRTT, transit, t.floor/8), t.cap)
}

// noteBlockTime records the wait for a decision of so many bytes, and whether more blocks are in flight. The progress
// timer alone would leave out the time in which their bodies travel.
func (t *timing) noteBlockTime(now clock.Instant, bytes int, more bool) {
	var took clock.Duration
	if from := cmp.Or(t.busyFrom, t.since); bytes >= largeBytes && !from.IsZero() {
		took = min(now.Sub(from), t.floor)
	}
	t.busyFrom = clock.Instant{}
	if more {
		t.busyFrom = now
	}
	t.blockTime += (took - t.blockTime) / 4
}

// onDecided records that blocks were decided in a view.
func (t *timing) onDecided(now clock.Instant, view message.View, blocks message.Seq) {
	t.decidedIn = max(t.decidedIn, view)
	t.calm.blocks += int(blocks)
	if t.backoff > 0 && t.slow(now) {
		t.calm.slow++
	}
	if !t.since.IsZero() { // otherwise a suspicion concerns the NEW-VIEW, and stands
		t.stopProgress()
	}
}

// slow reports whether the progress timer has run for more than a quarter of the timeout at the next lower backoff.
func (t *timing) slow(now clock.Instant) bool {
	return !t.since.IsZero() && now.Sub(t.since) > t.timeout()/8
}

// lowerBackoff decreases the backoff by one after a calm period. An idle period is calm too, because the outage or the
// restarts that raised the backoff are over (spec T3).
func (t *timing) lowerBackoff(now clock.Instant) {
	if t.backoff == 0 || now.Sub(t.calm.from) < max(calmFor, t.timeout()) {
		return
	}
	if t.calm.slow*100 <= t.calm.blocks && !t.slow(now) {
		t.backoff--
	}
	t.calm = calmPeriod{from: now}
}

// raiseBackoff increases the backoff by one, and begins a new period (spec T3).
func (t *timing) raiseBackoff(now clock.Instant) {
	t.backoff = min(t.backoff+1, t.backoffMax)
	t.calm = calmPeriod{from: now}
}

// onTarget stops the timers.
func (t *timing) onTarget(target message.View) {
	t.target = target
	t.succeeded = false
	t.stopProgress()
	t.owed = owedNothing
	t.newView = clock.Instant{}
	t.invalidPieces = false
}

// stopProgress turns the progress timer off, and ends the suspicion that a timer has raised.
func (t *timing) stopProgress() {
	t.since, t.progress = clock.Instant{}, clock.Instant{}
	t.suspected, t.skipped = false, false
	t.postponed = 0
}

// start returns when a timer that started at from fires, and records its length.
func (t *timing) start(from clock.Instant) clock.Instant {
	t.length = t.timeout()
	return from.Add(t.length)
}

// shorten moves running timers forward if the timeout has decreased. Otherwise a few long round trips would delay them
// long after the network has recovered (spec T2). An increased timeout moves no timer.
func (t *timing) shorten(now clock.Instant) {
	if long := now.Add(t.floor); !t.progress.After(long) && !t.newView.After(long) {
		return
	}
	d := t.timeout()
	if less := t.length - d; less > 0 {
		t.length = d
		t.progress = earliest(t.progress, latest(now, t.progress.Add(-less)))
		t.newView = earliest(t.newView, latest(now, t.newView.Add(-less)))
	}
}

// shortenRepeat is like shorten for a timer that runs for one retransmission interval. It returns the new deadline.
func (t *timing) shortenRepeat(now, timer clock.Instant) clock.Instant {
	if !timer.After(now.Add(t.floor / 8)) {
		return timer
	}
	return earliest(timer, now.Add(t.repeatInterval()))
}

// earliest returns the earlier of two instants. A timer that is off stays off.
func earliest(timer, at clock.Instant) clock.Instant {
	if at.Before(timer) {
		return at
	}
	return timer
}

func latest(list ...clock.Instant) (last clock.Instant) {
	for _, t := range list {
		if t.After(last) {
			last = t
		}
	}
	return last
}

// pingsKept is how many pings may be outstanding. On a slow network, the next ping is sent before the previous pong
// arrives. Pongs for older pings are ignored.
const pingsKept = 16

// onPong measures the round trip to a peer. Only the shortest sample between two pings counts, because a peer that was
// paused answers many pings at once. A pong that waited while this process was paused is ignored (spec T2, T5).
func (t *timing) onPong(now clock.Instant, p *peer, echo uint64) {
	if echo <= p.echo || echo > t.nonce || t.nonce-echo >= pingsKept {
		return
	}
	p.echo = echo
	if r := max(now.Sub(t.pinged[echo%pingsKept]), 1); !t.paused(t.lateness(now)) && (p.trip == 0 || r < p.trip) {
		p.trip = r
	}
}

// lateness returns how long ago the deadline of the last Output passed. A long time means that this process was paused,
// whatever its peers did (spec T5).
func (t *timing) lateness(now clock.Instant) clock.Duration {
	if t.armed.IsZero() || !now.After(t.armed) {
		return 0
	}
	return now.Sub(t.armed)
}

// paused reports whether the given lateness means that this process was paused (spec T5).
func (t *timing) paused(late clock.Duration) bool {
	return late > max(250*clock.Millisecond, t.timeout()/4)
}

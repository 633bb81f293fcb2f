package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// turnaround detects a primary that proposes waiting requests too slowly although it has the capacity (spec T4). After
// half of the bound, waiting requests are forwarded to it again. Only those requests can make it late.
type turnaround struct {
	capacitySince             clock.Instant  // since when the primary appears to have had capacity; zero while it has none
	unfilled                  clock.Instant  // when a block below its size limits was last accepted, which passed over the waiting requests
	forwarded                 clock.Instant  // when the waiting requests were last forwarded
	checked                   clock.Instant  // when late was last updated
	late                      bool           // the primary was late at that time
	lateFor                   clock.Duration // total time that it was late, less a tenth of the time that it was not
	suspected                 bool           // it has been late for too long
	blamed                    bool           // it was suspected for that at least once in this view
	backoff                   int            // doublings of the bound
	changed                   clock.Instant  // when backoff last changed
	checkAt                   clock.Instant  // when the primary may become late without any further input
	strictTo                  clock.Instant  // a timeout after a pull last brought a body
	canary                    requestKey     // sent as overdue to confirm that the primary is late
	canarySent                clock.Instant  // when the canary was sent
	afterForward, afterCanary horizon
	canaryLate                bool // the newest canary with an outcome was not proposed in time
}

// horizon is what had been decided when the primary's time to answer a message was over. Once that is executed here, a
// request that the primary has rightly refused is no longer an obligation.
type horizon struct {
	sent clock.Instant
	seq  message.Seq
}

// reached reports whether this replica has executed the horizon of the message that it sent at the given time. The
// first call for that message fixes the horizon (spec T4).
func (c *Core) reached(h *horizon, sent clock.Instant) bool {
	if h.sent != sent {
		*h = horizon{sent, c.knownDecided()}
	}
	return c.applied >= h.seq
}

// Limits of the backoff of T4. A bound that is measured too low costs one view change for each doubling, and another
// each time that it has decayed.
const (
	turnaroundBackoffMax = 16
	turnaroundFall       = 60 * clock.Second
)

// begin resets the state for a new primary. The bound doubles if the last primary was suspected, because it may have
// been measured too low.
func (t *turnaround) begin(now clock.Instant) {
	k, changed := t.backoff, t.changed
	if t.blamed {
		k, changed = min(k+1, turnaroundBackoffMax), now
	}
	*t = turnaround{checked: now, backoff: k, changed: changed}
}

// acquit forgets the primary's lateness. A replica that finds itself far behind may have measured only its own outage.
func (t *turnaround) acquit() {
	t.lateFor = 0
	t.suspected = false
}

// decayBackoff halves the bound for each turnaroundFall that has passed without a change.
func (t *turnaround) decayBackoff(now clock.Instant) {
	for ; t.backoff > 0 && now.Sub(t.changed) >= turnaroundFall; t.backoff-- {
		t.changed = t.changed.Add(turnaroundFall)
	}
}

// add updates lateFor with the time since the last update. A pause of this process counts as at most one bound (spec
// T5).
func (t *turnaround) add(now clock.Instant, bound, most clock.Duration) {
	if d := now.Sub(t.checked); t.late {
		t.lateFor = min(t.lateFor+min(d, bound), most)
	} else {
		t.lateFor -= min(t.lateFor, d/10)
	}
	t.checked = now
}

// turnaroundBound returns how long a request may wait while the primary has capacity: 8*Q, plus twice what T2 adds for
// syncs and the link. It returns zero, for no bound, if round trips are unknown or the timeout is shorter. Once the
// rate of the links is measured, the bound may be up to twice the timeout, so that it also applies between distant
// members.
func (t *timing) turnaroundBound() clock.Duration {
	b := max(2*t.measured(), t.floor/16) << t.turnaround.backoff
	if t.quorumRTT == 0 || b >= t.timeout() && (t.link.perKB == 0 || b > 2*t.timeout()) {
		return 0
	}
	return b
}

// latenessMax returns for how long the primary may be late in total. It is at least two timeouts, so that a new primary
// has met the inherited obligations before T4 can end its view (proof.md, Lemma 11).
func (t *timing) latenessMax() clock.Duration { return max(clock.Second, 2*t.timeout()) }

// checkTurnaround suspects a primary that has been late for too long (spec T4). It runs once per turn.
func (c *Core) checkTurnaround() {
	t := &c.timing.turnaround
	t.checkAt = clock.Instant{}
	if c.changingView() || c.leads() || c.pool.rotation.Len() == 0 && c.held >= c.top && t.lateFor == 0 && !t.late {
		t.checked = c.now
		return
	}
	t.decayBackoff(c.now)
	bound, most := c.timing.turnaroundBound(), c.timing.latenessMax()
	t.add(c.now, bound, most)
	t.late = bound > 0 && (c.primaryLate(bound) || c.bodyLate(bound))
	switch {
	case t.lateFor >= most && t.late && !t.suspected:
		t.suspected, t.blamed = true, true
		c.stats.Slow++
		c.suspect()
	case t.lateFor < most/2:
		t.suspected = false
	}
}

// primaryLate reports whether the oldest waiting request was forwarded again at least half of the bound ago, and the
// primary has had capacity since. A full window excuses the primary, unless a block below its size limits has passed
// the request over: small blocks fill a window cheaply. The primary is never late while a weak quorum has decided more
// than this replica.
func (c *Core) primaryLate(bound clock.Duration) bool {
	t := &c.timing.turnaround
	if c.pool.rotation.Len() == 0 {
		return false
	}
	if c.mayRefuse() {
		t.capacitySince = clock.Instant{}
		return false
	}
	if t.capacitySince.IsZero() {
		t.capacitySince = c.now
	}
	x := c.oldestWaiting()
	if x == nil {
		return false
	}
	if x.forwarded.Before(t.capacitySince) {
		due := latest(latest(x.arrived, t.capacitySince, t.forwarded).Add(bound/2), c.flight.waitingAfter, c.timing.busyTo)
		if c.now.Before(due) {
			t.checkAt = due
			return false
		}
		c.forwardWaiting()
		c.checkCanary(x, bound) // sends the canary
	}
	due := x.forwarded.Add(bound / 2)
	if c.now.Before(due) {
		t.checkAt = due
		return false
	}
	t.checkAt = c.now.Add(bound / 2)
	full := max(c.tip.Seq, c.decided.Seq) >= min(c.decided.Seq+c.cfg.Window, c.primaryHigh()-c.cfg.Interval/2)
	passed := !t.unfilled.Before(due)
	return c.reached(&t.afterForward, x.forwarded) && (!full || passed) && c.weakDecided() <= c.decided.Seq && c.checkCanary(x, bound)
}

// bodyLate reports whether this replica has waited for the body of an undecided proposal for longer than the bound.
// Only the measured rate can excuse that, so it must be known (spec T4).
func (c *Core) bodyLate(bound clock.Duration) bool {
	x := &c.pulls.kinds[needBodies]
	if c.missesPieces() {
		bound /= 8 // still a round trip, for the backups to forward their pieces
	}
	return !x.since.IsZero() && c.now.Sub(x.since) >= bound && c.timing.link.probed > 0 && x.from.Seq >= max(c.knownDecided(), c.base.Seq)
}

// missesPieces reports whether this replica has recently had to pull a body although dispersal is in use. Pulls can be
// fast enough to hide a primary that withholds pieces, so it is then judged more strictly (spec T4).
func (c *Core) missesPieces() bool {
	return c.timing.link.dispersed && c.now.Before(c.timing.turnaround.strictTo)
}

// mayRefuse reports whether the primary's admission control may have rejected forwarded requests (spec T1). A correct
// primary with capacity holds little more than the requests in undecided blocks. The limits are halved here, because
// the primary may see somewhat more than this replica.
func (c *Core) mayRefuse() bool {
	if !c.tipOnChain() || c.mode.gap || c.decided.Seq < c.base.Seq {
		return true
	}
	requests, bytes := 0, 0
	for s := c.tip.Seq; s > c.decided.Seq; s-- {
		n := c.ownBlock(s)
		if n == nil {
			return true
		}
		requests += requestsOf(n)
		bytes += int(n.header.PayloadSize)
		if requests > min(admittedMin, c.cfg.ClientRequests, c.cfg.PoolRequests)/2 || bytes > min(c.cfg.WindowBytes, c.cfg.PoolBytes)/2 {
			return true
		}
	}
	return false
}

// noteUnfilled records that the primary had capacity if n is below the size limits of a block.
func (c *Core) noteUnfilled(n *node) {
	if requestsOf(n) < c.cfg.BlockRequests && int(n.header.PayloadSize) <= c.cfg.BlockBytes/2 {
		c.timing.turnaround.unfilled = c.now
	}
}

// oldestWaiting returns the oldest obligation that is in no block.
func (c *Core) oldestWaiting() *pending {
	for e := c.pool.byAge.Front(); e != nil; {
		x := e.Value.(*pending)
		e = e.Next()
		if x.block == 0 && !c.expire(x) {
			return x
		}
	}
	return nil
}

// A correct primary drops forwarded requests that exceed a member's rate limit (spec D2), and holds requests while it
// has a backlog (spec B5), but favors an overdue one. A backup that forwards requests again therefore also sends a
// canary: its newest waiting request, marked as overdue. The primary counts as late only from when a canary is late
// until one is proposed in time (spec T4). At most one canary is unexecuted at a time, which leaves the member's other
// overdue slots to T1, and adds little to a backlog.

// checkCanary reports whether the primary is to blame for the delay of x, which has been forwarded again. It sends a
// canary if x needs one and none is outstanding.
func (c *Core) checkCanary(x *pending, bound clock.Duration) bool {
	if c.cfg.Unsigned || c.ownRequest(&x.req) {
		return true
	}
	t := &c.timing.turnaround
	y, known := c.pool.items[t.canary]
	unexecuted := known && y == nil
	undecided := y != nil && y.age != nil && !c.expire(y)
	waits := undecided && y.block == 0
	switch {
	case c.now.Before(t.canarySent.Add(bound / 2)):
		t.canaryLate = t.canaryLate && waits
	case waits && !t.canarySent.Before(t.capacitySince):
		t.canaryLate = c.reached(&t.afterCanary, t.canarySent) || t.canaryLate
	case waits || !undecided && !unexecuted:
		if !waits { // a waiting canary is sent again, because it may occupy a slot at the primary
			y = c.newestWaiting()
		}
		t.canary, t.canarySent = y.key, c.now
		c.send(c.primary(c.view), &message.Requests{List: []message.Request{y.req}, Overdue: true})
	}
	return t.canaryLate
}

// newestWaiting returns the newest obligation that is in no block. There must be one.
func (c *Core) newestWaiting() *pending {
	for e := c.pool.byAge.Back(); ; {
		x := e.Value.(*pending)
		if e = e.Prev(); x.block == 0 && !c.expire(x) {
			return x
		}
	}
}

package httpgateway

import (
	"cmp"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
)

const (
	// queueTime is the queueing delay that keeps a cluster busy between two batches of calls.
	queueTime = 4 * share.Linger
	// baselinePeriod is the time over which a least latency is measured. It outlasts a pause of the cluster.
	baselinePeriod = 10 * time.Second
	// raiseTime is how long a target that was measured under load lasts.
	raiseTime = time.Minute
)

// latencies finds the target latency, below which the cluster has spare capacity.
//
// Each kind of call has its own target, and only the kind that callers mostly wait for steers the gate. Queries overtake
// blocks, for example, so a few fast queries say nothing about the queue of operations. The calls of a source that is over
// its share are ignored, or it could choose the kind.
type latencies struct {
	baselines  [kindRange + 1]baseline
	flightTime share.Accounts[callKind]
	steering   callKind

	operation   time.Duration // the latency of the last operation
	operationAt clock.Instant
}

// note measures a call that ends, and returns its target for share.Gate.Leave. holding says whether any call is held.
func (l *latencies) note(now clock.Instant, c *call, holding bool) time.Duration {
	if !c.answered || !c.withinShare {
		return 0
	}
	if !c.kind.isRead() {
		l.operation, l.operationAt = c.latency(now), now
	}
	b := &l.baselines[c.kind]
	b.note(now, c.latency(now), c.uncrowded, holding)
	l.flightTime.Age(now)
	l.flightTime.Add(c.kind, c.flightTime(now))
	if c.kind != l.steering && l.flightTime.Of(c.kind) <= l.flightTime.Of(l.steering) {
		return 0
	}
	l.steering = c.kind
	return b.target(now)
}

// ofCheapQuery returns how long a query may take without costing anything. It may wait for the blocks in flight, and then
// be ordered because the answers differ.
func (l *latencies) ofCheapQuery(now clock.Instant, kind callKind) time.Duration {
	if now.Sub(l.operationAt) < time.Second {
		return 2 * l.operation
	}
	return 2 * l.baselines[kind].least
}

// baseline follows the latency that one kind of call has without a queue, and derives the target from it.
//
// That latency can rise, as when a distant member becomes the primary. But a minimum over a sliding window would not do:
// a greedy source fills the queue up to the target, which would become the next minimum. So the target rises in two ways:
//
//   - After a period in which most calls met no crowd, the least latency of that period replaces the old one.
//   - After a period in which sources were held and still no call met the target, the cluster is either slower or saturated.
//     The target is then an eighth above the least latency since that period began. In the first case, the held sources can
//     grow until a queue forms. In the second case, the others lose about that eighth. The raise ends after raiseTime, so
//     that the queue drains before the next one is measured.
type baseline struct {
	least       time.Duration
	loaded      time.Duration // the least latency on which the raise rests
	raisedUntil clock.Instant
	period      period
}

// period sums up the calls that have ended in one baselinePeriod.
type period struct {
	began                     clock.Instant
	least                     time.Duration
	calls, uncrowded, holding int
}

func (b *baseline) note(now clock.Instant, latency time.Duration, uncrowded, holding bool) {
	p := &b.period
	if now.Sub(p.began) >= baselinePeriod {
		b.endPeriod(now)
	}
	b.least = min(cmp.Or(b.least, latency), latency)
	b.loaded = min(b.loaded, latency)
	p.least = min(cmp.Or(p.least, latency), latency)
	p.calls++
	if uncrowded {
		p.uncrowded++
	}
	if holding {
		p.holding++
	}
}

func (b *baseline) endPeriod(now clock.Instant) {
	switch p := b.period; {
	case p.uncrowded > p.calls/2:
		b.least = p.least
	case p.holding > p.calls/2 && p.began.After(b.raisedUntil) && p.least > b.target(now):
		b.loaded = p.least
		b.raisedUntil = now.Add(raiseTime)
	}
	b.period = period{began: now}
}

func (b *baseline) target(now clock.Instant) time.Duration {
	target := b.least + b.least/2 + queueTime
	if now.Before(b.raisedUntil) {
		return max(target, b.loaded+b.loaded/8)
	}
	return target
}

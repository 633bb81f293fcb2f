package caller

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
)

// window limits a client's outstanding bytes to what the cluster answers within a bounded time of queueing (spec X2).
// Excess load then waits in the client, where it neither times out nor occupies a link.
type window struct {
	bytes     int
	confirmed clock.Instant  // when an answer last set bytes
	shrunk    clock.Instant  // when the last late answer came
	queueing  clock.Duration // the allowed time
	base      clock.Duration // the latency without this client's own queue; 0 before the first answer
	latency   clock.Duration // of the latest answer
	measured  clock.Instant  // when that answer came
	former    clock.Duration // the latency when the primary last changed
	stale     uint64         // calls up to this launch have waited for a view change
	staleTo   clock.Instant  // when that wait ended
}

const (
	windowInitial  = 8 << 10
	windowGrowth   = 4 // the window is at most this many times what was outstanding
	windowLifetime = 10 * clock.Second
	queueingFactor = 4 // the allowed time of queueing, in units of Config.RetryMin
)

// limit returns how many bytes may be outstanding. A large window lapses if it is not used, because other clients may
// have taken the capacity.
func (w *window) limit(now clock.Instant) int {
	if now.Sub(w.confirmed) > windowLifetime+w.base {
		return min(w.bytes, windowInitial)
	}
	return w.bytes
}

// bundleBytes returns the size at which a bundle ends. Several fill the window, so that one is ordered while others are
// sent or answered. A load that is not limited by the window is not divided.
func (w *window) bundleBytes(now clock.Instant) int { return max(w.limit(now)/windowGrowth, smallLoad) }

// answered scales the bytes that were outstanding at a call's launch to those that would have taken the allowed time. A
// call that was answered in time is no reason to shrink the window.
func (w *window) answered(x *Call, now clock.Instant) {
	w.noteLatency(x, now)
	w.base = min(cmp.Or(w.base, w.latency), w.latency)
	if x.ops == nil || x.firstSent.Before(w.staleTo) {
		return
	}
	if x.ahead == x.weight() && windowGrowth*x.window <= x.ahead && x.order > w.stale {
		w.base = w.latency // even lone calls keep being late, so the route may have become longer
	}
	target := w.base + w.queueing
	scale := min(float64(target)/float64(w.latency), w.growth(now))
	fits := 1 + int(min(float64(x.ahead)*scale, 1<<30))
	switch {
	case w.latency > target: // it loses at least a quarter in each round, so that a longer route is found soon
		w.bytes, w.confirmed = min(fits, x.window-x.window/4), now
		w.shrunk = now
	case x.probe || x.broadcast: // it may have been ordered as overdue
	case fits >= w.limit(now):
		w.bytes, w.confirmed = fits, now
	}
}

// noteLatency records the latency of an answer. If a repetition is answered within the allowed time, the request was
// probably lost. Its wait must not raise a latency from which the pause between copies is computed, or each loss would
// lengthen the next pause. An opening is exempt, because it is repeated so often that a slow answer may follow a
// repetition by chance.
func (w *window) noteLatency(x *Call, now clock.Instant) {
	latency := max(now.Sub(x.firstSent), 1)
	probablyLost := x.ops != nil && w.excess(now.Sub(x.lastSent)) == 0
	if probablyLost && w.excess(w.latency) > 0 {
		latency = min(latency, w.latency)
	}
	w.latency, w.measured = latency, now
}

// growth returns the largest factor by which one answer raises the window. Soon after a late answer, it doubles in the
// allowed time. Otherwise a few clients would take everything in a moment in which the others have all backed off.
func (w *window) growth(now clock.Instant) float64 {
	if w.shrunk.IsZero() || now.Sub(w.shrunk) > windowLifetime {
		return windowGrowth
	}
	return 1 + float64(w.latency)/float64(w.queueing)
}

// memory returns for how long an idle client believes a long latency, which may have been an outage. That time grows
// with the size of its requests, because a crowd fills a link even with rare long ones.
func (w *window) memory(bytes int) clock.Duration {
	return w.latency + windowLifetime + 2*slowTransfer(bytes)
}

// resume forgets the latest latency before a request of some size, if it is old enough.
func (w *window) resume(bytes int, now clock.Instant) {
	if now.Sub(w.measured) > w.memory(bytes) {
		w.latency = min(w.latency, w.queueing)
	}
}

// restart ignores the latencies of the calls that have waited for another target.
func (w *window) restart(launches uint64, now clock.Instant) { w.stale, w.staleTo = launches, now }

// excess returns by how much a latency exceeds the allowed time. That happens if a crowd of clients overloads the
// cluster with one request each.
func (w *window) excess(latency clock.Duration) clock.Duration { return max(latency-w.queueing, 0) }

// requestHead is about what a signed request adds to its operations.
const requestHead = 128

// weight returns what a call counts against the window.
func (x *Call) weight() int { return requestHead + x.size }

// hasBacklog reports whether a call was launched behind others, and the window is holding back more.
func (c *Caller) hasBacklog(x *Call) bool { return x.ahead > x.weight() && c.queue.len > 0 }

// trim moves the operations that do not fit into a bundle from a queued call to a new one behind it.
func (c *Caller) trim(x *Call, now clock.Instant) {
	if x.sealed {
		return
	}
	enough := c.window.bundleBytes(now)
	kept := len(x.ops)
	for x.size-x.ops[kept-1].size() >= enough {
		kept--
		x.size -= x.ops[kept].size()
	}
	if kept == len(x.ops) {
		return
	}
	moved := x.ops[kept:]
	x.ops = x.ops[:kept]
	x.all = x.ops
	x.divided = true
	rest := newCall(x.req)
	c.cfg.Divided(x, rest)
	for _, o := range moved {
		rest.add(o)
	}
	clear(moved)
	c.queue.insert(x, rest)
}

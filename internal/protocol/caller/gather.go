package caller

import "github.com/twothirds-bft/twothirds/clock"

// Operations that arrive independently seldom wait in the client together, so each would get a request of its own. Once
// the replicas cannot verify that many signatures, those requests only queue there. The client therefore spaces its
// requests so that about queuedRequests of them are in the cluster's queues, and the operations in between share a
// bundle (spec X2). A cluster without queues causes no delay, however far away it is.
const queuedRequests = 8

// gathersUntil returns until when the queued calls wait for further operations. That time may be zero or in the past.
func (c *Caller) gathersUntil() clock.Instant {
	if c.inFlight.len < queuedRequests || c.queue.len == 0 || c.queue.len > 2 { // operations and queries fill a call each
		return clock.Instant{}
	}
	if !c.mayGrow(c.queue.front) || !c.mayGrow(c.queue.back) {
		return clock.Instant{}
	}
	queueing := min(c.window.latency-c.window.base, c.window.queueing)
	return c.inFlight.back.firstSent.Add(queueing / queuedRequests)
}

// mayGrow reports whether a queued call has room for another operation like its first.
func (c *Caller) mayGrow(x *Call) bool { return c.mayJoin(x, x.ops[0]) }

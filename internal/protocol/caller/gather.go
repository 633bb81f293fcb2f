package caller

import "github.com/twothirds-bft/twothirds/clock"

// Operations that arrive independently seldom wait in the client together, so each would get a request of its own. Once
// the replicas cannot verify that many signatures, those requests only queue there. The client therefore spaces its
// requests so that about queuedRequests of them are in the cluster's queues, and the operations in between share a
// bundle (spec X2). A cluster without queues causes no delay, however far away it is.
const queuedRequests = 8

// gathersUntil returns until when the next call waits for further operations. That time may be zero or in the past.
func (c *Caller) gathersUntil() clock.Instant {
	if c.inFlight.len < queuedRequests || c.queue.len != 1 {
		return clock.Instant{}
	}
	if x := c.queue.front; !c.mayJoin(x, x.ops[0]) { // it has no room for another operation like its first
		return clock.Instant{}
	}
	queueing := min(c.window.latency-c.window.base, c.window.queueing)
	return c.inFlight.back.firstSent.Add(queueing / queuedRequests)
}

package caller

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
)

// scatter returns a random time by which a client delays its reaction to the loss of a primary. A crowd would otherwise
// send the whole backlog at once, and the members could not reach the next primary. There is no delay unless requests
// wait for longer than the window allows.
func (c *Caller) scatter(now clock.Instant) clock.Duration {
	wait := 3 * min(c.window.latency, c.flow.rto()) / 2 // new requests need the link too
	if c.window.excess(wait) == 0 && c.awaits() {
		wait = max(wait, now.Sub(c.unanswered))
	}
	span := min(c.window.excess(wait), c.delayMax())
	return 4 * (c.cfg.Jitter(span) - span)
}

// turnIn returns how long a client waits before it sends its requests to a new primary. If the former one was serving
// until just now, the clients keep their order: each sends shortly before its oldest call would have been answered.
func (c *Caller) turnIn(now clock.Instant) clock.Duration {
	oldest := now
	for x := c.inFlight.front; x != nil; x = x.next {
		oldest = sooner(oldest, x.firstSent)
	}
	left := c.window.latency - now.Sub(oldest)
	if c.inFlight.len == 0 || left < -c.window.queueing-c.window.latency/4 {
		return c.scatter(now)
	}
	return min(c.window.excess(left), c.delayMax())
}

// delayMax bounds both delays by the latency under the primary before the last, if there was one. A faulty primary
// could otherwise answer slowly, and so keep the clients from its successor.
func (c *Caller) delayMax() clock.Duration {
	usual := cmp.Or(c.window.former, c.window.latency)
	if usual == 0 {
		return c.timeoutMax()
	}
	return min(max(3*usual/2, 4*c.window.queueing), c.timeoutMax())
}

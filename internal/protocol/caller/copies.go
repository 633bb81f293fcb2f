package caller

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// A request that times out is usually still waiting for a full link. Its copies take the place of blocks on the links
// of all members, so that more requests time out. This file limits those copies (spec X2).

// copies describes the latest broadcast of calls that may merely have been waiting.
type copies struct {
	at    clock.Instant
	bytes int
	share float64 // of the bytes that were outstanding
}

// copyCost is how many bytes a client waits for the cluster to serve for each byte that it has broadcast.
const copyCost = 8

// waiting reports whether nothing suggests that a call or its replies are lost. Replicas serve each client in order.
func (c *Caller) waiting(x *Call) bool {
	return x.ops != nil && x.transmission > c.lastAnswered && len(x.votes) == 0
}

// targetHolds reports whether a call's target has it: the link that took it has stayed up, and it was not refused.
func (c *Caller) targetHolds(x *Call) bool {
	return !x.broadcast && c.waiting(x) && x.transmission > c.route.members[x.target].lostTo
}

// paced reports whether a broadcast of a call counts as a copy. One that asks for known results does not.
func (c *Caller) paced(x *Call) bool {
	answered := c.power(func(i int) bool {
		return slices.ContainsFunc(x.votes, func(v vote) bool { return int(v.member) == i && v.isOutcome() })
	})
	if x.ops == nil || answered >= c.members.Quorums().Weak() {
		return false
	}
	return x.transmission > c.lastAnswered || !x.broadcast && (x.busyReplies > 0 || c.route.members[x.target].down)
}

// tooEarly reports whether a call that has timed out must wait for the next copy. Its first broadcast may be all that
// reveals a silent primary, so that waits for a bounded time.
func (c *Caller) tooEarly(x *Call, now clock.Instant) bool {
	patient := x.broadcast || now.Sub(x.firstSent) < stretchedMax || c.copies.at.After(x.firstSent)
	return patient && c.paced(x) && now.Before(c.nextCopy(now))
}

// nextCopy returns when the next copy may be broadcast. The cluster serves the outstanding bytes in one latency, or
// more slowly if it had been silent for longer at the last copy. The pauses therefore grow exponentially during an
// outage.
func (c *Caller) nextCopy(now clock.Instant) clock.Instant {
	k := &c.copies
	if k.at == now && k.bytes < smallLoad {
		return now
	}
	service := max(c.window.latency, k.at.Sub(c.unanswered))
	pause := clock.Duration(k.share * float64(service))
	if service > c.window.queueing || c.progress.After(k.at) {
		pause *= copyCost
	}
	return k.at.Add(min(pause, c.retryMax(2*slowTransfer(k.bytes))))
}

// noteCopy records the broadcast of a paced call.
func (c *Caller) noteCopy(x *Call, now clock.Instant) {
	k := &c.copies
	if k.at != now {
		*k = copies{at: now}
	}
	k.bytes += x.size
	k.share = float64(k.bytes) / float64(max(c.numberedBytes, smallLoad))
}

// waitedForProbe returns the sum of latencies after which a call becomes a probe. Under overload all latencies are
// long, and clients would send many of their requests twice.
func (c *Caller) waitedForProbe(x *Call) clock.Duration {
	if c.hasBacklog(x) || copyCost*c.window.latency > probeWaited {
		return max(probeWaited, copyCost*slowTransfer(x.size))
	}
	return probeWaited
}

// spare returns the members that a timed-out call is not broadcast to. The first time, that is a target which holds it.
// Later, it is those whose links have had unsent bytes since the previous copy, so that a whole timeout passes after
// that copy has left.
func (c *Caller) spare(x *Call, now clock.Instant) (members []int) {
	if c.targetHolds(x) {
		return []int{x.target}
	}
	if !x.broadcast || !x.sent || !c.paced(x) {
		return nil
	}
	for _, i := range c.cfg.Congested() {
		c.route.members[i].congested = now
	}
	for i := range c.route.members {
		if !c.route.members[i].congested.Before(x.lastSent) {
			members = append(members, i)
		}
	}
	return members
}

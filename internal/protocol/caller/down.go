package caller

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// LinkDown reports that the link to a member has closed, as it does when the member shuts down. The Caller stops
// waiting for that member at once, as a target and as a replier (spec H4). Further calls before the next LinkUp have no
// effect. A driver that cannot tell may omit the call, which costs a timeout.
func (c *Caller) LinkDown(member int, now clock.Instant) {
	m := &c.route.members[member]
	if m.down {
		return
	}
	m.down, m.lastReply = true, clock.Instant{}
	c.replaceReplier(member)
	used := c.route.best == member
	if c.route.forwarding {
		successor := c.members.Index(c.members.Primary(c.view + 1))
		c.route.avoid(member, successor, now)
	}
	switch {
	case member == c.route.primary: // it may have crashed, and the backups need the requests to suspect it (spec T1)
		c.copies = copies{}
		c.broadcastSentTo(member, now)
	case used && c.route.forwarding:
		c.redirect(now, sentOnlyTo(member))
	case c.route.forwarding: // the flow limit stays, or any member could lift it by reconnecting
		c.resend(sentOnlyTo(member))
	}
}

// sentOnlyTo returns a test for the calls that no other member has received.
func sentOnlyTo(member int) func(*Call) bool {
	return func(x *Call) bool { return !x.broadcast && x.target == member }
}

// broadcastSentTo lets the calls that only one member has received time out early.
func (c *Caller) broadcastSentTo(member int, now clock.Instant) {
	at := now.Add(c.scatter(now))
	for x := c.inFlight.front; x != nil; x = x.next {
		if sentOnlyTo(member)(x) {
			c.makeDue(x, sooner(at, x.due))
		}
	}
}

// broadcastIfPrimaryDown lets a new call time out early if the primary's link has closed while nothing was in flight.
// Otherwise only one backup would start its timer (spec X2).
func (c *Caller) broadcastIfPrimaryDown(x *Call, now clock.Instant) {
	if p := c.route.primary; p >= 0 && c.route.members[p].down && c.copies.at.IsZero() {
		c.makeDue(x, sooner(now.Add(c.scatter(now)), x.due))
	}
}

// replaceReplier has all voters reply until new repliers are chosen, and asks them for the replies in flight. It does
// nothing if the client does not rely on the member's replies.
func (c *Caller) replaceReplier(member int) {
	r := &c.repliers
	if r.members == nil || r.members[member].quiet || !r.members[member].chosen && c.repliersSuffice() {
		return
	}
	for _, i := range r.order {
		c.tell(i, false)
	}
	queueing := c.window.latency > c.cfg.RetryMin // most calls are then executed after the PREFERs have arrived
	for x := c.inFlight.front; x != nil; x = x.next {
		if x.sent && c.watches(x) && (!queueing || slices.ContainsFunc(x.votes, vote.isOutcome)) {
			c.askRest(x)
		}
	}
}

// avoid chooses another target if member i is the best one. That is no miss, so i may be chosen again when it is back.
func (r *route) avoid(i, successor int, now clock.Instant) {
	switch {
	case r.best != i:
	case r.primary >= 0 && !r.members[r.primary].down:
		r.choose(r.primary, now)
	case !r.members[successor].down: // it will have the requests when its view begins
		r.choose(successor, now)
	default:
		r.choose(r.next(i), now)
	}
}

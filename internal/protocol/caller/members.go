package caller

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// Members returns the members to which all indexes refer.
func (c *Caller) Members() *message.Members { return c.members }

// SetMembers passes to the members of a later epoch (spec G11). The session continues. The replies that were counted so
// far are discarded, and all launched calls are sent to all members at once. Indexes in an earlier Output still refer
// to the earlier members. The driver must also call NoteEpoch.
func (c *Caller) SetMembers(members *message.Members, now clock.Instant) {
	if members.Epoch() <= c.members.Epoch() {
		return
	}
	quiet := c.quietMembers()
	c.renumber(members)
	c.view = c.entered()
	c.route.primary = members.Index(members.Primary(c.view))
	c.route.choose(c.route.primary, now)
	c.resetRepliers(quiet)
	c.measureNextPrimary(now)
	c.viewKnown = false
	c.flow.renew(now)
	c.window.restart(c.launches, now)
	c.withheld, c.wrongGenesis = nil, nil
	c.session.recheck.disowned = make([]bool, members.Len())
	for _, l := range []*list{&c.inFlight, &c.deferred} {
		for x := l.front; x != nil; x = x.next {
			x.votes = x.votes[:0]
			clear(x.answers)
			x.target, x.probe, x.denied, x.busyReplies = Everyone, false, false, 0
			c.requestMissing(x, now)
		}
	}
	for _, k := range c.certifying {
		c.excuseRemoved(k)
	}
}

// renumber replaces the members, and keeps what is known about the links and the conduct of those that stay. Latencies
// and misses depended on the former primary, so they are forgotten.
func (c *Caller) renumber(members *message.Members) {
	moved := func(i int) int { return members.Index(c.members.At(i).ID) }
	route, reports := routeTo(members, c.route.forwarding), make([]report, members.Len())
	linked := quorum.NewSet(members.Quorums())
	for i, m := range c.route.members {
		if k := moved(i); k >= 0 {
			reports[k], route.members[k].linked, route.members[k].lastReply = c.reports[i], m.linked, m.lastReply
			reports[k].replied = false
			if c.distance.linked.Has(i) {
				linked.Add(k)
			}
		}
	}
	var hellos []int
	for _, i := range c.hellosDue {
		if k := moved(i); k >= 0 {
			hellos = append(hellos, k)
		}
	}
	c.members, c.route, c.reports, c.distance.linked = members, route, reports, linked
	c.hellosDue, c.newLinks = hellos, nil // all calls are sent to all members anyway
}

// NoteEpoch records the epoch in a member's EPOCH message, after SetMembers if that message has led to one. Replies
// name a view but no epoch, and views begin at 0 in each epoch. A member's views therefore count only while the newest
// epoch that it has announced is the Caller's (spec G11).
func (c *Caller) NoteEpoch(member int, epoch message.Epoch) {
	if v := &c.reports[member]; epoch > v.epoch {
		v.epoch, v.view = epoch, 0
	}
}

// viewOf returns the view that a member has reported in the current epoch.
func (c *Caller) viewOf(member int) message.View {
	if v := &c.reports[member]; v.epoch == c.members.Epoch() {
		return v.view
	}
	return 0
}

// doubtEpoch is called when a broadcast has timed out. The announcement of a change may have been lost, so the members
// are asked for it, at most once in each timeout (spec G11). A first timeout usually means load, to which the questions
// and their answers would add 2n writes.
func (c *Caller) doubtEpoch(now clock.Instant) {
	if !now.Before(c.fetchAfter) {
		c.fetchDue, c.fetchAfter = true, now.Add(c.retryTimeout(1))
	}
}

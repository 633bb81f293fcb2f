package caller

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// If the replies to a call differ, or one is late compared with the first, the client sends the call to the members
// that may have left out their replies (spec H3). That is no retransmission: the call has been executed, so neither its
// target nor the flow limit is to blame.

// grace returns how long a reply may lag behind the first one. It grows with the latency and with the lags that the
// best members have shown, so that an overloaded cluster does not get more requests.
func (c *Caller) grace() clock.Duration {
	usual := clock.Duration(0)
	for i := range c.repliers.members {
		if m := &c.repliers.members[i]; m.chosen {
			usual = max(usual, m.lag)
		}
	}
	return max(c.cfg.RetryMin/4, c.flow.srtt) + min(usual, c.lagMax())
}

// lagMax returns the longest lag that load explains. A longer one includes an outage, or the grace period itself.
func (c *Caller) lagMax() clock.Duration { return max(c.cfg.RetryMin, c.flow.rto()) }

// mayLack reports whether a member has not answered a call with results, and may have left out its reply.
func (c *Caller) mayLack(x *Call, member int) bool {
	return c.members.At(member).Power > 0 && member != x.target && !c.repliers.members[member].expects(x) &&
		!slices.ContainsFunc(x.votes, func(v vote) bool { return int(v.member) == member && v.hasResults() })
}

// watches reports whether a call can still fall back on other members.
func (c *Caller) watches(x *Call) bool {
	return c.repliers.members != nil && x.ops != nil && !x.broadcast && !x.askedRest
}

// watch makes sure that a call that has just been sent is looked at when its replies can first be late. No reply needs
// to set a timer then.
func (c *Caller) watch(x *Call) {
	if c.watches(x) {
		c.wake(x.lastSent.Add(c.flow.srtt + c.grace()))
	}
}

// checkReplies is called for each call in flight when timeouts are checked. If a reply is late, it asks the rest, and
// gives them time to answer before the call times out.
func (c *Caller) checkReplies(x *Call, grace clock.Duration, now clock.Instant) {
	if !c.watches(x) {
		return
	}
	var first clock.Instant
	for i := range x.votes {
		if v := &x.votes[i]; v.hasResults() {
			first = nextDeadline(first, v.at)
		}
	}
	switch {
	case first.IsZero():
		c.wake(later(x.lastSent.Add(c.flow.srtt), now).Add(grace))
	case now.Before(first.Add(grace)) && now.Before(x.due):
		c.wake(first.Add(grace))
	default:
		c.askRest(x)
		x.due = later(x.due, now.Add(grace))
	}
}

// checkAgreement asks the rest at once if a vote with results contradicts another.
func (c *Caller) checkAgreement(x *Call, v *vote) {
	if c.watches(x) && x.contradicts(v) {
		c.askRest(x)
	}
}

// contradicts reports whether some member has sent other results than those of a vote.
func (x *Call) contradicts(v *vote) bool {
	return slices.ContainsFunc(x.votes, func(o vote) bool { return o.part == v.part && o.content != v.content && o.hasResults() })
}

func (c *Caller) askRest(x *Call) {
	x.askedRest = true
	c.fallbacks = append(c.fallbacks, x)
}

// packFallbacks appends the parcels that ask the remaining members for their replies.
func (c *Caller) packFallbacks(out []Parcel) []Parcel {
	calls := slices.DeleteFunc(c.fallbacks, func(x *Call) bool {
		anyLacks := slices.ContainsFunc(c.repliers.order, func(member int) bool { return c.mayLack(x, member) })
		return x.state != outstanding || x.broadcast || !x.askedRest || !anyLacks
	})
	c.fallbacks = nil
	if len(calls) == 0 {
		return out
	}
	c.stats.Fallbacks += uint64(len(calls))
	for member := range c.members.Len() {
		list := slices.DeleteFunc(slices.Clone(calls), func(x *Call) bool { return !c.mayLack(x, member) })
		out = c.pack(out, Parcel{To: member}, list)
	}
	return out
}

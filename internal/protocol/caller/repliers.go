package caller

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A client needs only f+1 replies, so it chooses f+1 members as its repliers and tells the others to be quiet (spec
// H1). It rates a member by its lag, which is the time from the first matching reply to a call until that member's. A
// member is rated by its highest recent lag, so that it gains nothing by delaying only some replies. All ratings decay,
// so a member that was replaced is tried again once it may be better than a replier.
//
// A change costs no latency, because the former repliers go on replying until the new ones have been heard. The
// fallback for a call whose replies are late or differ is in fallback.go.

// A round is as many answers as there are calls in flight.
const (
	firstRounds = 2    // all members reply in so many rounds, so that a client with one operation sends no PREFER
	decayRounds = 32   // after so many rounds all ratings fall by an eighth
	trialRounds = 1024 // after so many rounds all voters reply once, in case all repliers are slow
)

// Preference is an outgoing PREFER message.
type Preference struct {
	To int // index of the member
	message.Prefer
}

// repliers is the choice of the members that reply without being asked.
type repliers struct {
	members []replier // nil if all members always reply
	order   []int     // the voters, best first
	moot    bool      // all voters reply anyway, so another choice would not be worth its messages
	answers int       // in the current round
	rounds  int
	due     []Preference // for the next Output
}

type replier struct {
	lag    clock.Duration // its rating
	chosen bool
	quiet  bool   // it was last told not to reply
	since  uint64 // Caller.launches when it began to reply; it may have skipped the calls up to that one
	rated  bool   // one of the later calls has been answered, by any members
	heard  bool   // it has sent the right reply to one of the later calls
	owed   debt
}

// debt is a reply that a member had not sent when others settled the call.
type debt struct {
	request, content message.Digest
	first            clock.Instant // when the first matching reply arrived; zero if there is no debt
}

// resetRepliers begins the choice anew, with all members replying. Members that are equally fast are chosen in an order
// that depends on the client's key, which spreads the clients over them.
// Only the quiet members are told, because the others would take the PREFER for a complaint (spec T13).
func (c *Caller) resetRepliers(quiet []message.ReplicaID) {
	if !c.cfg.Prefer {
		return
	}
	c.repliers = repliers{members: make([]replier, c.members.Len())}
	r, lots := &c.repliers, make([]message.Digest, c.members.Len())
	for i := range r.members {
		m := c.members.At(i)
		r.members[i].since, lots[i] = c.launches, sha256.Sum256(slices.Concat(c.cfg.Key[:], m.Key[:]))
		if m.Power > 0 {
			r.order = append(r.order, i)
		}
		if slices.Contains(quiet, m.ID) {
			r.due = append(r.due, Preference{To: i})
		}
	}
	slices.SortFunc(r.order, func(a, b int) int { return bytes.Compare(lots[a][:], lots[b][:]) })
}

// quietMembers returns the members whose last PREFER told them to be quiet. One that is only due does not count.
func (c *Caller) quietMembers() (ids []message.ReplicaID) {
	r := &c.repliers
	for i := range r.members {
		quiet := r.members[i].quiet
		if k := slices.IndexFunc(r.due, func(p Preference) bool { return p.To == i }); k >= 0 {
			quiet = !r.due[k].Quiet
		}
		if quiet {
			ids = append(ids, c.members.At(i).ID)
		}
	}
	return ids
}

// relink records that a member has a new link, on which it replies until it is told otherwise.
func (r *repliers) relink(member int, launches uint64) {
	if r.members != nil {
		m := &r.members[member]
		*m = replier{lag: m.lag, chosen: m.chosen, since: launches}
		r.due = slices.DeleteFunc(r.due, func(p Preference) bool { return p.To == member })
	}
}

// expects reports whether a member has been replying since before a call was launched.
func (m *replier) expects(x *Call) bool { return !m.quiet && m.since < x.order }

// rate raises the rating of a member.
func (r *repliers) rate(member int, lag clock.Duration) {
	r.members[member].lag = max(r.members[member].lag, lag)
}

// rateRepliers rates the members when f+1 have agreed on the first reply to a call, and revises the choice.
func (c *Caller) rateRepliers(x *Call, truth *vote, now clock.Instant) {
	r := &c.repliers
	if r.members == nil || x.ops == nil {
		return
	}
	if truth.code == message.ReplyForgotten {
		c.rateForgotten(x)
		return
	}
	first := now
	for i := range x.votes {
		if v := &x.votes[i]; v.content == truth.content || x.askedRest && v.hasResults() {
			first = sooner(first, v.at)
		}
	}
	for i := range r.members {
		m := &r.members[i]
		if !m.expects(x) {
			continue
		}
		m.rated = true
		switch v := x.voteOf(i, truth.part); {
		case v != nil && v.content == truth.content:
			r.rate(i, min(v.at.Sub(first), c.lagMax()))
			m.heard, m.owed = true, debt{}
		case v != nil && v.hasResults() && !truth.forgets():
			c.distrust(i)
		default:
			r.rate(i, min(now.Sub(first), c.lagMax()))
			c.awaitReply(i, debt{x.digest, truth.content, first}, now)
		}
	}
	c.countRound()
	r.moot = !x.askedRest && !x.broadcast && c.quietReply(now)
	c.reviseRepliers()
}

// rateForgotten rates the members if f+1 no longer had the results of a call, as the quiet ones never have those of a
// query. That does not show which reply was right, so it is no fault to have sent results that nobody contradicts. All
// voters reply to the next call, which may be the same query (spec H3).
func (c *Caller) rateForgotten(x *Call) {
	for _, i := range c.repliers.order {
		if v := x.voteOf(i, 0); c.repliers.members[i].expects(x) && (v == nil || v.to == 0 || x.contradicts(v)) {
			c.distrust(i)
		}
		c.tell(i, false)
	}
}

// quietReply reports whether all voters have just replied although some were told to be quiet, as they do in a lightly
// loaded cluster (spec H2).
func (c *Caller) quietReply(now clock.Instant) (some bool) {
	for _, i := range c.repliers.order {
		if now.Sub(c.route.members[i].lastReply) > 2*c.flow.srtt {
			return false
		}
		some = some || c.repliers.members[i].quiet
	}
	return some
}

// distrust rates a member that has sent another result than f+1 others as worse than one that is silent.
func (c *Caller) distrust(member int) { c.repliers.rate(member, min(2*c.grace(), c.cfg.RetryMax)) }

// awaitReply rates a replier, or the target, by a reply that is still missing. Each has at most one debt.
func (c *Caller) awaitReply(member int, d debt, now clock.Instant) {
	m := &c.repliers.members[member]
	if !m.owed.first.IsZero() {
		lag, most := now.Sub(m.owed.first), min(c.grace(), c.cfg.RetryMax)
		c.repliers.rate(member, min(lag, most))
		if lag < most {
			return
		}
	}
	m.owed = (debt{})
	if m.chosen || member == c.route.best {
		m.owed = d
	}
}

// owes reports whether a reply is the one that a member has owed since its call was settled.
func (r *repliers) owes(member int, reply *message.Reply) bool {
	return r.members != nil && !r.members[member].owed.first.IsZero() && r.members[member].owed.request == reply.Request
}

// countOwed rates a member by a reply that it has owed.
func (c *Caller) countOwed(member int, content message.Digest, now clock.Instant) {
	m := &c.repliers.members[member]
	if content == m.owed.content {
		c.repliers.rate(member, min(now.Sub(m.owed.first), c.lagMax(), c.cfg.RetryMax))
		m.heard = true
	} else {
		c.distrust(member)
	}
	m.owed = debt{}
	c.reviseRepliers()
}

// countRound counts an answer, and at times lets the ratings decay or has all voters reply (spec H3).
func (c *Caller) countRound() {
	r := &c.repliers
	r.answers++
	if r.answers < c.inFlight.len {
		return
	}
	r.answers = 0
	r.rounds++
	if r.rounds%decayRounds != 0 {
		return
	}
	for _, i := range r.order {
		r.members[i].lag -= r.members[i].lag / 8
		if r.rounds%trialRounds == 0 {
			c.tell(i, false)
		}
	}
}

// reviseRepliers tells new repliers to reply, and the other members to be quiet once all repliers have been heard.
func (c *Caller) reviseRepliers() {
	r := &c.repliers
	if r.moot || r.rounds < firstRounds {
		return
	}
	c.chooseRepliers()
	if !c.repliersSuffice() {
		return
	}
	for i := range r.members {
		if m := &r.members[i]; !m.chosen && m.rated && i != c.route.best {
			c.tell(i, true)
		}
	}
}

// repliersSuffice reports whether all chosen members have been heard, and reply to all calls in flight.
func (c *Caller) repliersSuffice() bool {
	return !slices.ContainsFunc(c.repliers.members, func(m replier) bool {
		return m.chosen && (!m.heard || c.inFlight.front != nil && !m.expects(c.inFlight.front))
	})
}

// chooseRepliers chooses the f+1 voters with the best ratings. A replier keeps its place unless another member is
// better by a margin, which covers the variation of the latency. The target replies anyway (spec H2), and the primary
// must be heard to be probed, so these two get two more margins. They could delay the request itself just as well. The
// home gets four, and needs no other replier beside it (spec H7).
func (c *Caller) chooseRepliers() {
	r := &c.repliers
	margin := min(max(c.flow.rttvar, c.flow.srtt/64), c.flow.srtt/8)
	cost := func(i int) clock.Duration {
		m, d := &r.members[i], r.members[i].lag
		if c.route.members[i].down {
			return math.MaxInt64
		}
		if c.isHome(i) {
			d -= 4 * margin
		} else if i == c.route.best || i == c.route.primary {
			d -= 2 * margin
		}
		if m.chosen {
			d -= margin
		}
		return d
	}
	slices.SortStableFunc(r.order, func(a, b int) int { return cmp.Compare(cost(a), cost(b)) })
	q, power := c.members.Quorums(), uint64(0)
	for _, i := range r.order {
		m := &r.members[i]
		if m.chosen = power < q.Weak(); m.chosen || i == c.route.best {
			c.tell(i, false)
		}
		power += q.Power(i)
		if c.isHome(i) {
			power = q.Weak()
		}
	}
}

// tell sends a member a PREFER, unless it has been told the same.
func (c *Caller) tell(member int, quiet bool) {
	r := &c.repliers
	if m := &r.members[member]; m.quiet != quiet {
		*m = replier{lag: m.lag, chosen: m.chosen, quiet: quiet, since: c.launches}
		r.due = append(r.due, Preference{member, message.Prefer{Quiet: quiet}})
	}
}

package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// requestsMax and requestsBytes bound one REQUESTS message, so that it fits into a frame.
const (
	requestsMax   = 1024
	requestsBytes = 1 << 20
)

// takeToForward removes as many requests from toForward as fit into one message of at most most bytes, and returns them
// with their size. The first one always fits.
func (p *pool) takeToForward(most int) (list []message.Request, size int) {
	for ; len(p.toForward) > 0 && len(list) < requestsMax; p.toForward = p.toForward[1:] {
		x := p.items[p.toForward[0]]
		if x == nil {
			continue
		}
		next := size + x.req.Size() + 4
		if next > min(most, requestsBytes) && len(list) > 0 {
			break
		}
		list = append(list, x.req)
		size = next
	}
	return list, size
}

// flushRequests forwards newly arrived requests to the primary, as far as the link's capacity allows. The rest wait for
// a later turn (spec T1).
func (c *Core) flushRequests() {
	p := &c.pool
	to := c.primary(c.target)
	for len(p.toForward) > 0 && to != c.self {
		if x := p.items[p.toForward[0]]; x == nil || c.flight.throttled && x.block != 0 {
			p.toForward = p.toForward[1:] // it was evicted, or the primary has received it by another route
			continue
		}
		allowance := c.forwardAllowance()
		if allowance <= 0 {
			c.flight.throttled, c.timing.link.full = true, true
			return
		}
		weight := c.forwardWeight()
		list, size := p.takeToForward(allowance / weight)
		c.send(to, &message.Requests{List: list})
		for i := range list {
			if r := &list[i]; !c.ownRequest(r) { // no other backup forwards this replica's own
				size += r.Size() * (weight - 1)
			}
		}
		c.noteForwarded(size)
	}
	p.toForward, c.flight.throttled = nil, false
}

// forwardable reports whether other members accept r from this replica. If clients do not sign, they accept only this
// replica's own requests, and refuse a message that has any other (spec X6).
func (p *pool) forwardable(r *message.Request) bool {
	return !p.cfg.Unsigned || r.Client == p.cfg.Members.At(p.cfg.Members.Index(p.cfg.Self)).Key
}

// forwardOldest runs when half of the timeout has passed. It broadcasts the oldest requests of this replica's clients
// and the oldest request overall, so that the others suspect the primary too (spec T1). The oldest overall is included
// because the replica that forwarded it may have crashed, and the primary's pool may have been full.
//
// The overdue message is not marked as a copy. It has to arrive however full a link is, or this replica might remain
// the only one that suspects the primary (proof.md, Lemma 10).
func (c *Core) forwardOldest() {
	p := &c.pool
	oldest := p.oldest()
	if oldest == nil {
		return
	}
	c.noteOverdue(c.self, &oldest.req)
	known := oldest.block != 0 || oldest.key == c.flight.reported && !c.timing.suspected
	c.flight.reported = oldest.key
	if c.defersBroadcast() {
		if !known && p.forwardable(&oldest.req) {
			c.send(c.primary(c.target), &message.Requests{List: []message.Request{oldest.req}, Overdue: true})
		}
		return
	}
	f := forwarding{most: c.flightBytes() / c.forwardWeight()}
	for e := p.byAge.Front(); e != nil; e = e.Next() {
		x := e.Value.(*pending)
		if (x.direct || len(f.all) == 0) && p.forwardable(&x.req) && !f.add(x, true) {
			break
		}
	}
	c.flight.overdueAfter = c.noteRepeated(&f)
	if len(f.all) > 0 {
		c.broadcast(&message.Requests{List: f.all, Overdue: true})
	}
	if len(f.rest) > 0 {
		c.sendCopy(c.primary(c.target), &message.Requests{List: f.rest})
	}
}

// defersBroadcast reports whether overdue requests must not go to all members now. Links that blocks keep busy are a
// reason only until the primary is suspected or its view is left, and not for the obligations of an earlier view (spec
// P8).
func (c *Core) defersBroadcast() bool {
	t := &c.timing
	busy := c.now.Before(t.busyTo) || c.bodiesFlow()
	urgent := t.suspected || c.changingView() || c.owesFromEntry()
	return c.now.Before(c.flight.overdueAfter) || busy && !urgent
}

// forwardedToAll is how many requests of this replica's clients forwardWaiting sends to all members.
const forwardedToAll = 64

// forwardWaiting forwards the requests that are in no block again (spec T4). Some of those from this replica's clients
// go to all members, and the rest to the primary. They are not marked as copies, which may be delayed or replaced,
// because the primary is judged by how soon it proposes them.
func (c *Core) forwardWaiting() {
	f := forwarding{most: c.flightBytes() / c.forwardWeight()}
	for e := c.pool.byAge.Front(); e != nil; e = e.Next() {
		x := e.Value.(*pending)
		if x.block != 0 {
			continue
		}
		if c.pool.forwardable(&x.req) && !f.add(x, x.direct && len(f.all) < forwardedToAll && !c.bodiesFlow()) {
			break
		}
		x.forwarded = c.now
	}
	c.timing.turnaround.forwarded = c.now
	c.flight.waitingAfter = c.noteRepeated(&f)
	if len(f.all) > 0 {
		c.broadcast(&message.Requests{List: f.all})
	}
	if len(f.rest) > 0 {
		c.send(c.primary(c.view), &message.Requests{List: f.rest})
	}
}

// forwardPauseGain is the pause after requests were forwarded again, as a multiple of the time that this takes.
const forwardPauseGain = 10

// noteRepeated counts requests that were forwarded again, and returns when that may happen next. On full links, all
// replicas repeat the same requests, so even those for the primary alone cost a link n-1 times their size (spec P8).
func (c *Core) noteRepeated(f *forwarding) clock.Instant {
	c.noteForwarded(f.allBytes*(c.n-1) + f.restBytes)
	return c.now.Add(min(forwardPauseGain*c.wholeTime(f.allBytes+f.restBytes), c.timing.cap))
}

// forwarding collects requests that are forwarded once more, as many as fit into one message.
type forwarding struct {
	all, rest           []message.Request // for all members, and for the primary alone
	allBytes, restBytes int
	most                int // bytes that may be in flight
}

// toAllBytes bounds the requests that go to all members. A few are enough for them to suspect a primary that leaves
// requests out. If they wait because links are full, more would take the place of blocks there (ADR 031).
const toAllBytes = 64 << 10

// add adds a request, and returns false if the message is full. The first request always fits. A request for the
// primary alone is skipped if it is in a block, because the primary then has it.
func (f *forwarding) add(x *pending, toAll bool) bool {
	n, size := len(f.all)+len(f.rest), x.req.Size()+4
	switch {
	case n > 0 && (n == requestsMax || f.allBytes+f.restBytes+size > min(f.most, requestsBytes)):
		return false
	case toAll && (len(f.all) == 0 || f.allBytes+size <= toAllBytes):
		f.all, f.allBytes = append(f.all, x.req), f.allBytes+size
	case x.block == 0:
		f.rest, f.restBytes = append(f.rest, x.req), f.restBytes+size
	}
	return true
}

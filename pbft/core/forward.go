package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// forwarding limits the requests that a backup sends to the primary (spec T9). Frames cannot be taken back from a link,
// so a backlog has to wait in the pool, where an overdue request can overtake it.
type forwarding struct {
	charged int           // for the forwarded requests that may still be on the link
	drained clock.Instant // when charged was last reduced for the time that has passed
}

// requestsMax and requestsBytes bound one REQUESTS message, so that it fits into a frame.
const (
	requestsMax   = 1024
	requestsBytes = 1 << 20
)

// copyGain is the inverse of the share of a link that copies of requests get.
const copyGain = 8

// forwardable reports whether other members accept r from this replica. If clients do not sign, they accept only this
// replica's own requests, and refuse a message that has any other (spec X6).
func (p *pool) forwardable(r *message.Request) bool {
	return !p.cfg.Unsigned || r.Client == p.cfg.Members.At(p.cfg.Members.Index(p.cfg.Self)).Key
}

// flushRequests forwards requests to the primary, as far as the limit allows. The rest wait for a later turn.
func (c *Core) flushRequests() {
	p := &c.pool
	to := c.primary(c.target)
	for len(p.toForward) > 0 && to != c.self {
		c.drainForwarded()
		if c.forwarding.charged >= c.timing.coldBytes() {
			return
		}
		list := c.takeToForward()
		if len(list) > 0 {
			c.send(to, &message.Requests{List: list})
		}
	}
	p.toForward = nil
}

// takeToForward removes the requests for one message from toForward, and charges for them.
func (c *Core) takeToForward() (list []message.Request) {
	p, f := &c.pool, &c.forwarding
	limit := c.timing.coldBytes()
	size := 0
	for ; len(p.toForward) > 0 && len(list) < requestsMax && f.charged < limit; p.toForward = p.toForward[1:] {
		x := p.items[p.toForward[0]]
		if x == nil || x.block != 0 {
			continue // it was evicted, or the primary has received it by another route
		}
		size += x.req.Size() + 4
		if size > requestsBytes && len(list) > 0 {
			break
		}
		list = append(list, x.req)
		x.forwarded = c.now
		f.charged += c.forwardCost(&x.req)
	}
	return list
}

// forwardCost returns what forwarding a request is charged. All backups may forward the same request of a client, and
// the primary usually has it already.
func (c *Core) forwardCost(r *message.Request) int {
	if c.ownRequest(r) {
		return r.Size()
	}
	return min(r.Size(), flow.ColdBytes) * copyGain * (c.n - 1)
}

// drainForwarded reduces the charge by one limit for each flight time that has passed.
func (c *Core) drainForwarded() {
	f, t := &c.forwarding, &c.timing
	passed := min(c.now.Sub(f.drained), 3600*clock.Second) / clock.Microsecond
	period := max(t.flightTime()/clock.Microsecond, 1)
	gone := int64(t.coldBytes()) * int64(passed) / int64(period)
	if gone > 0 {
		f.charged = int(max(int64(f.charged)-gone, 0))
		f.drained = c.now
	}
}

// refundForwarded takes back the charge for the requests of a block that was decided soon after they were forwarded,
// which shows that the links have room for them.
func (c *Core) refundForwarded(n *node) {
	f := &c.forwarding
	if f.charged == 0 {
		return
	}
	f.charged = max(f.charged-int(n.header.PayloadSize), 0)
	for i := range requestsOf(n) {
		x := c.pool.items[keyOf(&n.payload.Requests[i])]
		if x != nil && !x.forwarded.IsZero() && c.now.Sub(x.forwarded) <= c.timing.flightTime() {
			f.charged = max(f.charged-c.forwardCost(&x.req), 0)
		}
	}
}

// forwardAgain queues the requests of this replica's clients that are in no block, other than the oldest. They may have
// been lost with it, and would take half a timeout each to become overdue.
func (p *pool) forwardAgain() {
	if len(p.toForward) > 0 {
		return
	}
	for e := p.byAge.Front().Next(); e != nil && len(p.toForward) < requestsMax; e = e.Next() {
		x := e.Value.(*pending)
		if x.direct && x.block == 0 && p.forwardable(&x.req) {
			p.toForward = append(p.toForward, x.key)
		}
	}
}

// forwardIfSmall queues the requests that a resigning primary has not proposed, so that its successor has them for its
// first block. The clients send a larger backlog themselves (spec T8, T10).
func (p *pool) forwardIfSmall() {
	if p.bytes > flow.ColdBytes {
		return
	}
	each(p.byAge, func(x *pending) {
		if x.block == 0 && p.forwardable(&x.req) {
			p.toForward = append(p.toForward, x.key)
		}
	})
}

package pool

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// forwarding limits the requests that a backup sends to the primary (spec T9). Frames cannot be taken back from a link,
// so a backlog has to wait in the pool, where an overdue request can overtake it.
type forwarding struct {
	charged int           // for the forwarded requests that may still be on the link
	drained clock.Instant // when charged was last reduced for the time that has passed
}

// RequestsMax and requestsBytes bound one REQUESTS message, so that it fits into a frame.
const (
	RequestsMax   = 1024
	requestsBytes = 1 << 20
)

func (p *Pool) coldBytes() int { return flow.ColdLimit(p.peers.Estimates().BaseRTT) }

// forwardable reports whether other members accept r from this replica. If clients do not sign, they accept only this
// replica's own requests, and refuse a message that has any other (spec X6).
func (p *Pool) forwardable(r *message.Request) bool {
	return !p.cfg.Unsigned || r.Client == p.Members.At(p.Self).Key
}

// FlushRequests forwards requests to the primary, as far as the limit allows. The rest wait for a later turn.
func (p *Pool) FlushRequests() {
	to := p.Primary(p.Target())
	for len(p.toForward) > 0 && to != p.Self {
		p.drainForwarded()
		if p.forwarding.charged >= p.coldBytes() {
			return
		}
		list := p.takeToForward()
		if len(list) > 0 {
			p.Post.Send(to, &message.Requests{List: list})
		}
	}
	p.toForward = nil
}

// takeToForward removes the requests for one message from toForward, and charges for them.
func (p *Pool) takeToForward() (list []message.Request) {
	f := &p.forwarding
	limit := p.coldBytes()
	size := 0
	for ; len(p.toForward) > 0 && len(list) < RequestsMax && f.charged < limit; p.toForward = p.toForward[1:] {
		x := p.items[p.toForward[0]]
		if x == nil || x.block != 0 {
			continue // it was evicted, or the primary has received it by another route
		}
		size += x.req.Size() + 4
		if size > requestsBytes && len(list) > 0 {
			break
		}
		list = append(list, x.req)
		x.forwarded = p.Now
		f.charged += p.forwardCost(&x.req)
	}
	return list
}

// forwardCost returns what forwarding a request is charged.
func (p *Pool) forwardCost(r *message.Request) int {
	if p.ownRequest(r) {
		return r.Size()
	}
	return flow.CopyCost(r.Size(), p.N)
}

// drainForwarded reduces the charge by one limit for each flight time that has passed.
func (p *Pool) drainForwarded() {
	f := &p.forwarding
	passed := min(p.Now.Sub(f.drained), 3600*clock.Second) / clock.Microsecond
	period := max(p.peers.FlightTime()/clock.Microsecond, 1)
	gone := int64(p.coldBytes()) * int64(passed) / int64(period)
	if gone > 0 {
		f.charged = int(max(int64(f.charged)-gone, 0))
		f.drained = p.Now
	}
}

// refundForwarded takes back the charge for the requests of a block that was decided soon after they were forwarded,
// which shows that the links have room for them. The primary mirrors this, and so must have proposed the block, and
// recently (spec D6).
func (p *Pool) refundForwarded(n *kernel.Block) {
	f := &p.forwarding
	if f.charged == 0 || n.Notes.Accepted.IsZero() || n.Header().View != p.Target() {
		return
	}
	f.charged = max(f.charged-n.Size(), 0)
	for i := range n.Requests() {
		r := &n.Requests()[i]
		x := p.items[keyOf(r)]
		if x == nil || x.req.Size() > r.Size() { // its client may have given the primary a shorter one with the same key
			continue
		}
		if !x.forwarded.IsZero() && p.Now.Sub(x.forwarded) <= p.peers.FlightTime() {
			f.charged = max(f.charged-p.forwardCost(&x.req), 0)
		}
	}
}

// forwardAgain queues the requests of this replica's clients that are in no block, other than the oldest. They may have
// been lost with it, and would take half a timeout each to become overdue.
func (p *Pool) forwardAgain() {
	if len(p.toForward) > 0 {
		return
	}
	for e := p.byAge.Front().Next(); e != nil && len(p.toForward) < RequestsMax; e = e.Next() {
		x := e.Value.(*pending)
		if x.direct && x.block == 0 && p.forwardable(&x.req) {
			p.toForward = append(p.toForward, x.key)
		}
	}
}

// ForwardIfSmall queues the requests that a resigning primary has not proposed, so that its successor has them for its
// first block. The clients send a larger backlog themselves (spec T8, T10).
func (p *Pool) ForwardIfSmall() {
	if p.bytes > flow.ColdBytes {
		return
	}
	each(p.byAge, func(x *pending) {
		if x.block == 0 && p.forwardable(&x.req) {
			p.toForward = append(p.toForward, x.key)
		}
	})
}

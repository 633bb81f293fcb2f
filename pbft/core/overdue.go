package core

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// overdueMax is how many undecided requests each member may report as overdue; further ones lose the privilege. It is
// more than one because the member may have decided requests that this replica has not.
const overdueMax = 4

// overdue is a request that has been a member's oldest for half of its timeout.
type overdue struct {
	key    requestKey
	member int
}

// noteOverdue marks a request as overdue, and returns false if the member has too many such requests. The primary
// admits an overdue request regardless of limits, and proposes it first. So a correct primary serves every member's
// oldest request, whatever else fills its pool (spec T9).
func (c *Core) noteOverdue(member int, r *message.Request) bool {
	p, k, count := &c.pool, keyOf(r), 0
	p.overdue = slices.DeleteFunc(p.overdue, func(o overdue) bool {
		return p.items[o.key] == nil
	})
	for _, o := range p.overdue {
		if o.key == k {
			return true
		}
		if o.member == member {
			count++
		}
	}
	if count < overdueMax {
		p.overdue = append(p.overdue, overdue{k, member})
	}
	return count < overdueMax
}

func (p *pool) isOverdue(k requestKey) bool {
	return slices.ContainsFunc(p.overdue, func(o overdue) bool { return o.key == k })
}

// takeOverdue starts a batch with the overdue requests, and returns it with its size in bytes.
func (p *pool) takeOverdue(bytesMax, most int) (out []message.Request, size int) {
	size = 4
	for _, o := range p.overdue {
		x := p.items[o.key]
		if x == nil || x.queued == nil {
			continue
		}
		if next := size + 4 + x.req.Size(); len(out) < most && (next <= bytesMax || len(out) == 0) {
			out, size = append(out, x.req), next
			p.dequeue(x)
			p.clients[x.req.Client].skipped = 0 // this request has used up what the client had saved
		}
	}
	return out, size
}

// hasOverdue reports whether an overdue request is in no block yet.
func (p *pool) hasOverdue() bool {
	return slices.ContainsFunc(p.overdue, func(o overdue) bool {
		x := p.items[o.key]
		return x != nil && x.queued != nil
	})
}

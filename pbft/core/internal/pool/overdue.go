package pool

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// OverdueMax is how many undecided requests each member may report as overdue; further ones lose the privilege. It is
// more than one because the member may have decided requests that this replica has not.
const OverdueMax = 4

// overdue is a request that has been a member's oldest for half of its timeout.
type overdue struct {
	key    Key
	member int
	since  clock.Instant // when it was first reported
}

// noteOverdue marks a request as overdue, and returns false if the member has too many such requests. The primary
// admits an overdue request regardless of limits, and proposes it first. So a correct primary serves every member's
// oldest request, whatever else fills its pool (spec T9).
func (p *Pool) noteOverdue(member int, r *message.Request) bool {
	k, count := keyOf(r), 0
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
	if count < OverdueMax {
		p.overdue = append(p.overdue, overdue{k, member, p.Now})
	}
	return count < OverdueMax
}

func (p *Pool) isOverdue(k Key) bool {
	return slices.ContainsFunc(p.overdue, func(o overdue) bool { return o.key == k })
}

// goesFirst reports whether an overdue request is in no block yet, and may be proposed. Correct replicas report whatever is
// held, so a report cannot end that at once (spec T12).
func (p *Pool) goesFirst(o overdue) bool {
	x := p.items[o.key]
	if x == nil || x.queued == nil {
		return false
	}
	return !p.isHeld(p.clients[o.key.client]) || p.Now.Sub(o.since) >= p.holdMax() || p.backupsMayIdle()
}

// HasOverdue reports whether an overdue request is waiting for the next block.
func (p *Pool) HasOverdue() bool { return slices.ContainsFunc(p.overdue, p.goesFirst) }

package pool

import (
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// admissible reports whether a request would take effect if it were ordered next (spec T1, F3). A primary also admits
// the openings and the overdue reservations that its unexecuted blocks may have made obligations of faster backups
// (spec X11).
func (p *Pool) admissible(r *message.Request) bool {
	if p.Admissible(r) {
		return !r.Lapsed(p.Decided().Seq + 1)
	}
	if r.Type == message.RequestReserve {
		return p.Leads() && p.Applied() < p.Decided().Seq && p.isOverdue(keyOf(r))
	}
	return p.Leads() && p.Verdict(r) == session.Full && p.expectsSlot(r.Client)
}

// expectsSlot reports whether a new tick, or a reservation for a client, is decided but not executed.
func (p *Pool) expectsSlot(client message.PublicKey) bool {
	for s := p.Applied() + 1; s <= p.Decided().Seq; s++ {
		list := p.Block(s).Requests()
		for i := range list {
			if list[i].Type == message.RequestReserve && message.PublicKey(list[i].Op) == client {
				return true
			}
			if _, ok := list[i].Statement(); ok && p.Admissible(&list[i]) {
				return true
			}
		}
	}
	return false
}

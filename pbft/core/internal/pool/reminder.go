package pool

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// reminder repeats a replica's oldest request as overdue (spec T9). A view change does not restart it, or short views
// could keep the request from the other members.
type reminder struct {
	key      Key           // the oldest request
	at       clock.Instant // when it is next considered; zero if there is none
	reported bool          // it has been sent to the primary of this view
	pausedTo clock.Instant // until then, nothing is repeated or broadcast
}

// ArmReminder starts the reminder whenever another request has become the oldest. It runs once per turn.
func (p *Pool) ArmReminder() {
	r := &p.reminder
	x := p.oldest()
	next := p.Now.Add(p.peers.Timeout() / 2)
	switch {
	case x == nil:
		*r = reminder{pausedTo: r.pausedTo}
	case x.key != r.key:
		*r = reminder{key: x.key, at: next, pausedTo: r.pausedTo}
	default:
		r.at = part.Earliest(r.at, next)
	}
}

// Deadline returns when Remind or Complain has something to do, or zero.
func (p *Pool) Deadline() clock.Instant { return part.First(p.reminder.at, p.complaint.checkAt) }

// Remind reports the oldest request as overdue if that is due. It tells all members if needsWitnesses is true, and otherwise
// the primary. The message is not marked as a copy, because it has to arrive however full a link is (timers.md, Lemma 10).
func (p *Pool) Remind(needsWitnesses func() bool) {
	p.ArmReminder() // the request may have been decided in this turn
	r := &p.reminder
	if !p.Due(r.at) {
		return
	}
	r.at = p.Now.Add(p.peers.Timeout() / 2)
	p.noteOverdue(p.Self, &p.oldest().req)
	x := p.oldestForwardable()
	if x == nil {
		return
	}
	m := x.asOverdue()
	paused := p.Now.Before(r.pausedTo)
	switch {
	case !paused && needsWitnesses():
		p.Post.Broadcast(m)
	case x.block == 0 && p.Primary(p.Target()) != p.Self && (!paused || !r.reported):
		p.Post.Send(p.Primary(p.Target()), m)
	default:
		return
	}
	r.reported = true
	if !paused {
		r.pausedTo = p.Now.Add(p.reminderPause(&x.req))
		p.forwardAgain()
	}
}

func (x *pending) asOverdue() *message.Requests {
	return &message.Requests{List: []message.Request{x.req}, Overdue: true}
}

// reminderPause leaves most of a narrow link to the blocks. All backups may repeat the same request, so even one for
// the primary alone costs a link n-1 times its size.
func (p *Pool) reminderPause(r *message.Request) clock.Duration {
	transfer := flow.AssumedPerKB * clock.Duration(r.Size()) / 1024 * clock.Duration(p.N-1)
	return min(flow.CopyGain*transfer, p.Cap)
}

// oldestForwardable returns the oldest request that other members accept from this replica, or nil.
func (p *Pool) oldestForwardable() *pending {
	for e := p.byAge.Front(); e != nil; e = e.Next() {
		if x := e.Value.(*pending); p.forwardable(&x.req) {
			return x
		}
	}
	return nil
}

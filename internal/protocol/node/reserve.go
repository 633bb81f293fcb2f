package node

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// applicantsMax bounds the queue of applicants. A further client is noted when it tries again.
const applicantsMax = 4096

// reserver reserves sessions for the known clients whose openings have failed (spec X13). It serves them one at a time,
// so that it needs at most one signature for each block.
type reserver struct {
	queue    []applicant
	queued   map[message.PublicKey]bool
	executed message.Seq
	request  message.Request // the last reservation that was signed
	repeatAt clock.Instant
}

// applicant is a client that needs a reservation if it has no session after a block.
type applicant struct {
	client message.PublicKey
	after  message.Seq
}

// noteOpenings queues the clients of refused and of ordered openings. A client that has sent its opening only to a
// faulty primary learns from the block that the table is full, and so does this replica.
func (n *Node) noteOpenings(out *core.Output) {
	if n.cfg.Known == nil {
		return
	}
	n.reserver.note(out.Answer, 0, n.cfg.Known)
	for i := range out.Execute {
		n.reserver.note(out.Execute[i].Block.Payload.Requests, out.Execute[i].Point.Seq, n.cfg.Known)
	}
}

func (r *reserver) note(list []message.Request, after message.Seq, known func(message.PublicKey) bool) {
	for i := range list {
		if q := &list[i]; q.Type == message.RequestOpen && len(r.queue) < applicantsMax && !r.queued[q.Client] && known(q.Client) {
			r.queue, r.queued[q.Client] = append(r.queue, applicant{q.Client, after}), true
		}
	}
}

// reserve submits the reservation for the first applicant that needs one, and repeats it until it is executed.
func (n *Node) reserve(now clock.Instant) error {
	r, table := &n.reserver, n.core.Sessions()
	for len(r.queue) > 0 && r.queue[0].after <= r.executed && !n.core.Newcomer() {
		period, _ := table.Period()
		next := message.Reservation(n.key, r.queue[0].client, period+1)
		if !table.Admissible(&next) {
			delete(r.queued, r.queue[0].client)
			r.queue = r.queue[1:]
			continue
		}
		if next.Number != r.request.Number {
			if err := n.cfg.SignRequest(&next); err != nil {
				return err
			}
			r.request, r.repeatAt = next, now
		}
		if !now.Before(r.repeatAt) {
			r.repeatAt = now.Add(n.cfg.Statements.Repeat)
			_ = n.submit(now, []message.Request{r.request}) // it fails only if operations must be shorter than a key
		}
		break
	}
	return nil
}

package flow

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Turn plans the proposals of one turn of the primary. The caller renews Conditions after it has carried out a Plan.
type Turn struct {
	*Controller
	Conditions

	heldSince clock.Instant // since when earlier turns have held back the next block; zero if they have not
}

// Plan allows one block. A single request always fits, and overdue requests do not count as operations.
type Plan struct {
	Bytes      int
	Operations int
	Form       Form
}

// Skip takes the place of a Turn if the replica may not propose.
func (c *Controller) Skip() {
	c.pipeline.release()
	c.rest.stop()
}

// Begin starts a turn in which the replica may propose.
func (c *Controller) Begin(in Conditions) Turn {
	t := Turn{Controller: c, Conditions: in, heldSince: c.pipeline.heldSince}
	t.pipeline.release()
	t.planRest()
	return t
}

// Next returns the limits of the next block, or false if the pending requests must wait (spec B4, B5, B6, P2).
func (t *Turn) Next() (Plan, bool) {
	if t.Undecided.total() > t.WindowBytes || t.linksFull() {
		return Plan{}, false
	}
	operations := min(t.blockOperations(), t.restOperations())
	if operations == 0 {
		return Plan{}, false
	}
	f := t.nextForm(max(t.waitingBytes(), 0))
	size := t.blockBytes(f)
	if t.trialWaits() || t.awaitsPieces() || t.holdBack(size) {
		return Plan{}, false
	}
	return Plan{Bytes: t.rest.lower(size), Operations: operations, Form: f}, true
}

// OnProposed records the block that was built for a plan, and returns the form in which it must be sent.
func (t *Turn) OnProposed(p Plan, s message.Seq, bytes, operations int) Form {
	f := t.settleForm(p.Form, s, bytes)
	t.noteSent(s, f, bytes)
	t.pipeline.onProposed(t.Now, s, t.Decided)
	t.backlog.onProposed(s, operations)
	t.heldSince = clock.Instant{}
	return f
}

// End records whether the primary is busy until its next turn (spec B6). proposedAt returns when the replica has
// proposed a block, or zero if it has inherited the block.
func (t *Turn) End(proposedAt func(message.Seq) clock.Instant) {
	r := &t.rest
	r.busyAt = clock.Instant{}
	if !r.counted.IsZero() && t.finished() < t.Top {
		r.busyAt = proposedAt(t.finished() + 1).Add(t.travelTime())
	}
}

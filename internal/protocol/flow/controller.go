package flow

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Controller holds what a replica has measured as a primary. Call Restart before its first use. It is not safe for
// concurrent use.
type Controller struct {
	pipeline pipeline
	delivery delivery
	trials   trials
	backlog  backlog
	rest     rest
}

// Restart forgets the blocks of the last view, and keeps the costs for this replica's next term. That view has recently
// decided so many bytes in one flight time.
func (c *Controller) Restart(now clock.Instant, decidedBytes int) {
	c.pipeline = pipeline{since: now}
	c.delivery.restart(decidedBytes)
	c.trials.running = false
	c.trials.left = 0
	c.backlog = backlog{quickest: c.backlog.quickest}
	c.rest = rest{}
}

// Forget discards the costs of delivery, and the schedule of trials (spec B7).
func (c *Controller) Forget() {
	c.delivery = delivery{}
	c.trials = trials{}
}

// Undelivered reports whether a block up to s has been proposed and not delivered. If none has, OnDelivered does nothing.
func (c *Controller) Undelivered(s message.Seq) bool {
	return len(c.delivery.blocks) > 0 && c.delivery.blocks[0].seq <= s
}

// OnDelivered records that a quorum has prepared the blocks up to s.
func (c *Controller) OnDelivered(in Conditions, s message.Seq) {
	t := Turn{Controller: c, Conditions: in}
	t.measureDelivery(s)
}

// OnDecided records that the blocks up to s are decided.
func (c *Controller) OnDecided(now clock.Instant, s message.Seq) { c.pipeline.onDecided(now, s) }

// OnFiller records a block that the primary has proposed without a Plan (spec C8), and returns its form.
func (c *Controller) OnFiller(in Conditions, s message.Seq, bytes int) Form {
	t := Turn{Controller: c, Conditions: in}
	t.pipeline.onProposed(t.Now, s, t.Decided)
	return t.settleForm(Whole, s, bytes)
}

// Deadline returns when a wait ends that no event would end, or zero. The primary needs a turn then.
func (c *Controller) Deadline() clock.Instant {
	block, rest := c.pipeline.until, c.rest.deadline()
	if block.IsZero() || !rest.IsZero() && rest.Before(block) {
		return rest
	}
	return block
}

// Clone returns an independent copy.
func (c *Controller) Clone() Controller {
	d := *c
	d.delivery.blocks = slices.Clone(c.delivery.blocks)
	d.backlog.blocks = slices.Clone(c.backlog.blocks)
	return d
}

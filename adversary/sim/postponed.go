package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file follows operations across the requests in which their client submits them (spec X15).

// Rare states of runs in which operations are postponed.
const (
	requestPostponed   = "request postponed"
	bundleDivided      = "bundle executed in part"
	resultForgotten    = "result forgotten"
	postponedForgotten = "bundle executed in part, and its results forgotten"
	postponedWithdrawn = "postponed operation withdrawn"
)

// carried says which operations a request carries: those of a call from some index on.
type carried struct {
	call *call
	from int
}

// onEffect records that an operation of a request was executed. It must be the next one of its call, so each operation
// has at most one effect, and those of a bundle keep their order (I3).
func (o *oracle) onEffect(request message.Digest, index int, at place) {
	c, ok := o.carried[request]
	if !ok {
		return // no correct client has sent it
	}
	x := c.call
	op := x.operations[c.from+index]
	switch {
	case c.from+index != len(x.effects):
		o.w.fail("I3", fmt.Sprintf("block %d executes operation %d of a call of client %d, of which %d were executed before (X15)", at.seq, c.from+index, op.Client, len(x.effects)))
		return
	case o.failed[op]:
		o.w.fail("I3", fmt.Sprintf("block %d executes an operation that client %d has reported as not executed (X5)", at.seq, op.Client))
	}
	x.effects = append(x.effects, at)

	// A bundle may need a block for each operation, so the time limit applies to each of them.
	if x.postponed && op.Call < o.w.sc.deadline() {
		o.w.overtime = max(o.w.elapsed()+o.w.sc.Limit-o.w.sc.deadline(), 0)
	}
}

// onPostponed checks that the operations that a client is about to submit again are those that a block has postponed
// (I10).
func (c *simClient) onPostponed(request *caller.Call) {
	c.noteEnded(request)
	w, x := c.w, c.callOf(request)
	_, ordered := w.oracle.executedAt[request.Digest()]
	if x == nil || !ordered || w.oracle.carried[request.Digest()].from+request.Executed() != len(x.effects) {
		w.fail("I10", fmt.Sprintf("client %d wrongly believes that request %d was postponed after %d operations (X15)", c.id, request.Request().Number, request.Executed()))
		return
	}
	p, _ := message.ParsePostponement(c.reply.Result, len(x.operations))
	w.Sometimes(requestPostponed, true)
	w.Sometimes(bundleDivided, request.Executed() > 0)
	w.Sometimes(postponedForgotten, c.reply.Code == message.ReplyPostponed && p.Forgotten)

	if w.awaitsReadings() {
		w.submitMemberRequests()
	}
	x.postponed = true
	for _, waiting := range c.open { // the client holds them all back, which is no delay of the cluster
		waiting.at = w.elapsed()
	}
	if w.sc.Costly && !w.sc.Proofs && chance(c.jitter, "cancel", 10) {
		delay := clock.Duration(c.jitter.Draw("cancel-after", uint64(w.sc.Links.DelayMax)))
		w.after(delay, func() {
			c.cancelAt(x, len(x.operations)-1)
			c.turn()
		})
	}
}

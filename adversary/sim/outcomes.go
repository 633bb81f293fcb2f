package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file records and checks the outcomes of a simulated client's calls.

// recordOutcomes records the outcomes of the calls that have ended.
func (c *simClient) recordOutcomes() {
	for _, x := range c.ended {
		if x.Request().Type == message.RequestOpen {
			c.onOpened(x)
			continue
		}
		o := c.callOf(x)
		if o == nil {
			c.onOrdered(x)
			continue
		}
		i := slices.Index(c.open, o)
		c.open = slices.Delete(c.open, i, i+1)
		c.recordOutcome(o)
		c.w.after(c.think(), c.submitMore)
	}
	clear(c.ended)
	c.ended = c.ended[:0]
}

func (c *simClient) recordOutcome(x *call) {
	if !c.recordResults(x) {
		return
	}
	number := x.call.Request().Number
	c.emitAck(number)
	c.checkWait(x.at, number)
	c.w.oracle.onAcked(x.call, c.reply)
	c.w.oracle.onSeen(c, c.reply.Seq)
	c.w.provokeReads()
	if c.w.sc.Proofs && len(x.abandoned) == 0 {
		result, _ := x.call.Ops()[0].Outcome()
		c.certify(x.call, result)
	}
	c.acked += len(x.operations)
	c.ackedInSession++
	c.rejected = 0
	c.w.Sometimes(bundleAcked, len(x.operations) > 1)
}

// recordResults checks the outcome of each operation of a call, and reports whether all have results.
func (c *simClient) recordResults(x *call) bool {
	for i, op := range x.operations {
		result, err := x.call.Ops()[i].Outcome()
		switch {
		case c.w.oracle.failed[op]:
			c.w.Sometimes(postponedWithdrawn, x.postponed)
		case err == nil:
			c.w.oracle.checkResult(x, i, result)
			op.Return, op.Output, op.Done = c.w.elapsed(), c.w.oracle.withoutMistake(x, i, result), true
		case errors.Is(err, caller.ErrRejected) || errors.Is(err, caller.ErrBundleRejected):
			c.onRejected(x.call.Request(), err)
			return false
		case !c.explains(x, i, err):
			c.w.fail("I10", fmt.Sprintf("operation %d of request %d of client %d (executed: %v) has no result, although its session is open: %v",
				i, x.call.Request().Number, c.id, i < len(x.effects), err))
			return false
		}
	}
	return !slices.ContainsFunc(x.operations, func(op *Op) bool { return !op.Done })
}

// explains reports whether the run has a reason for the error of an operation. It challenges an error that denies the execution.
func (c *simClient) explains(x *call, i int, err error) bool {
	w := c.w
	_, differ := errors.AsType[*caller.DifferError](err)
	switch {
	case errors.Is(err, caller.ErrSessionExpired):
		w.Sometimes(sessionExpired, true)
		return isUnknown(err) && c.mayLoseSession()
	case isUnknown(err):
		return errors.Is(err, caller.ErrClosed) || errors.Is(err, caller.ErrUnanswered) && w.sc.ClientWindow > 0
	case differ:
		w.Sometimes(resultsDiffer, true)
		return len(w.oracle.resultsOf(x, i)) > 1
	case errors.Is(err, caller.ErrForgotten):
		w.Sometimes(resultForgotten, true)
		return i < len(x.effects) && w.sc.ReplyBytes > 0
	}
	c.challenge(x, i)
	givenUp := errors.Is(err, caller.ErrGivenUp) && slices.Contains(x.abandoned, x.operations[i])
	return givenUp || errors.Is(err, caller.ErrClosed) || errors.Is(err, errSigner)
}

// emitAck emits an event for a request that a reply has completed. The opening of a session has number 0.
func (c *simClient) emitAck(number uint64) {
	c.checkReplied(c.reply.Request, number > 0 && c.homeHasReplied())
	c.ackedAt = max(c.ackedAt, c.reply.Seq)
	c.w.hashEvent(5, uint64(c.id), number, uint64(c.reply.Seq))
	if c.w.watched() {
		c.w.emit(Event{Kind: EventAck, Replica: c.id, Point: message.Point{Seq: c.reply.Seq}, Note: fmt.Sprintf("request %d, %v", number, c.reply.Code)})
	}
}

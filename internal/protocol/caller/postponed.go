package caller

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// If a block's budget postpones the last operations of a call, the call keeps the outcomes of the others and carries
// the postponed ones in a new request (spec X15).

// errPostponed marks an operation until its call has the outcomes of all others. It is reported only if the call is
// given up before that.
var errPostponed = errors.New("client: the operation was postponed, and not executed; submit it again")

// ErrGivenUp is the outcome of an operation whose caller has left, and that is still postponed after lingerMax.
var ErrGivenUp = errors.New("client: the operation was not executed, because its blocks have kept postponing it; " +
	"the cluster may be overloaded, or lack the clocks that the operation needs (see the problems at /status)")

// lingerMax keeps an operation that no block will execute from holding up the later ones of its client permanently.
const lingerMax = 10 * clock.Second

// outcome is the result or error of an operation that an earlier request of its call has executed.
type outcome struct {
	result []byte
	err    error
}

// postponedPart is part for a ReplyPostponed.
func (x *Call) postponedPart(r *message.Reply) (from, to int, ok bool) {
	p, ok := message.ParsePostponement(r.Result, x.req.Count())
	if p.Forgotten {
		return 0, len(x.ops), ok
	}
	return int(p.Executed), len(x.ops), ok
}

// lostBefore reports whether a reply is a postponement whose member has forgotten the results before it.
func (x *Call) lostBefore(r *message.Reply) bool {
	if r.Code != message.ReplyPostponed {
		return false
	}
	p, _ := message.ParsePostponement(r.Result, x.req.Count())
	return p.Forgotten
}

// fillPostponed is fill for a ReplyPostponed.
func (x *Call) fillPostponed(r *message.Reply, from, to int) {
	p, _ := message.ParsePostponement(r.Result, to) // part has checked it
	for at := from; at < to; at++ {
		if at < int(p.Executed) {
			x.fail(at, ErrForgotten)
		} else {
			x.fail(at, errPostponed)
		}
	}
}

// Executed returns how many operations of the call's request precede the postponed ones.
func (x *Call) Executed() int {
	n := len(x.ops)
	for n > 0 && x.failed != nil && errors.Is(x.failed[n-1], errPostponed) {
		n--
	}
	return n
}

// dropLingering ends the first postponed operations of a call, as far as their callers have left long ago. It reports whether any
// postponed ones remain.
func (x *Call) dropLingering(now clock.Instant) (remains bool) {
	for at := x.Executed(); at < len(x.ops); at++ {
		o := x.ops[at]
		if o.abandoned && o.lingering.IsZero() {
			o.lingering = now
		}
		if !remains && o.abandoned && now.Sub(o.lingering) >= lingerMax {
			x.failed[at] = ErrGivenUp
		} else {
			remains = true
		}
	}
	return remains
}

// resubmit queues the postponed operations of a call, ahead of all that were submitted later. The client first lets its
// other requests end. The oldest operation then leads its client's part of a block, and finds no unread results in the
// reply cache, so the client's own load cannot starve it.
func (c *Caller) resubmit(x *Call) {
	for _, k := range c.certifying {
		k.postponements++
	}
	c.seen = max(c.seen, x.seq)
	c.session.release(x)
	x.sent = false
	x.age = cmp.Or(x.age, x.order)
	c.requeue(x)
	x.dropExecuted()
	c.flow.drain()
}

// dropExecuted sets the outcomes of the executed operations aside, and leaves the others in the request.
func (x *Call) dropExecuted() {
	n := x.Executed()
	for i := range n {
		x.earlier = append(x.earlier, outcome{x.results[i], x.failed[i]})
	}
	if n > 0 {
		x.req.Op = message.AppendBundle(nil, slices.Collect(x.req.Ops())[n:])
		x.size = len(x.req.Op)
		x.ops = x.ops[n:]
	}
	x.results = make([][]byte, len(x.ops))
	x.missing = len(x.ops)
	x.failed = nil
}

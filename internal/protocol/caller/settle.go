package caller

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Cancel ends the wait for an operation. If the operation cannot have been sent and does not share a sealed request, it
// is withdrawn and Cancel returns reason itself. Otherwise its outcome is unknown, and its call goes on until it is
// settled.
func (c *Caller) Cancel(o *Op, reason error) ([]byte, error) {
	x := o.call
	alone := len(x.ops) == 1 && !o.abandoned // an unknown outcome may be resolved any number of times
	switch {
	case x.state == settled, o.index < len(x.earlier):
		return o.Outcome()
	case !alone && !x.sealed:
		x.drop(o)
		return nil, reason
	case alone && x.state == staged:
		x.withdrawn = reason
		return nil, reason
	case alone && !x.sent:
		c.settle(x, reason)
		return nil, reason
	}
	if !o.abandoned {
		o.abandoned = true
		c.stats.Abandoned++
	}
	if q := c.members.Quorums(); x.codePower(q, message.ReplyBusy) >= q.Weak() {
		reason = fmt.Errorf("%w: %w", ErrOverloaded, reason)
	}
	return nil, &UnknownError{reason}
}

// settle ends a call. It drops the operation, signature and votes, because an error may keep the call in memory.
func (c *Caller) settle(x *Call, err error) {
	if x.state != queued && x.ops != nil {
		if err != nil || !x.keep() || x.failed != nil || x.ops[0].abandoned {
			c.session.release(x)
		}
		c.numbered--
		c.numberedOps -= len(x.ops)
		c.numberedBytes -= x.weight()
	}
	delete(c.expired, x.digest)
	c.leaveFlow(x)
	x.unlink()
	if c.inFlight.len+c.deferred.len+c.queue.len == 0 {
		c.deadline = clock.Instant{} // so that the driver is not woken for a call that has ended
	}
	x.state, x.err, c.seen = settled, err, max(c.seen, x.seq)
	x.req.Op, x.req.Sig, x.votes = nil, nil, nil
	c.cfg.Ended(x)
}

// failOpening gives up an opening that could not be signed, and schedules the next one. The operations that waited for
// it and were never sent fail with the same error (spec D4).
func (c *Caller) failOpening(err error, now clock.Instant) {
	c.settle(c.opener.call, err)
	c.opener.call, c.opener.full, c.opener.after = nil, false, now.Add(c.cfg.RetryMin)
	for x := c.queue.front; x != nil; {
		next := x.next
		if !x.sent {
			c.settle(x, err)
		}
		x = next
	}
}

// Shut ends all remaining calls with ErrClosed.
func (c *Caller) Shut() {
	for _, l := range []*list{&c.inFlight, &c.deferred, &c.queue} {
		for x := l.front; x != nil; x = l.front {
			if x.sent {
				c.settle(x, &UnknownError{ErrClosed})
			} else {
				c.settle(x, ErrClosed)
			}
		}
	}
}

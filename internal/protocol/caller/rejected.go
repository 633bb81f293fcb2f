package caller

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Errors of rejected requests. Package client exports and documents them.
var (
	ErrRejected       = errors.New("client: the application's admission hook rejected the operation")
	ErrBundleRejected = errors.New("client: the application's admission hook rejected a request that the operation shared with others")
)

// countRejection counts a member's ReplyRejected. agreeing is the power of the members that give the same reason. The
// call ends when f+1 members agree on the reason, or when a quorum rejects it for different reasons. Its outcome is
// unknown, because another replica may have accepted it (spec X2).
func (c *Caller) countRejection(x *Call, member int, r *message.Reply, agreeing uint64, now clock.Instant) {
	q := c.members.Quorums()
	culprit, err := -1, ErrRejected
	switch {
	case agreeing >= q.Weak():
		var reason string
		culprit, reason = message.ParseRejection(r.Result)
		err = fmt.Errorf("%w: %s", ErrRejected, reason)
	case x.codePower(q, message.ReplyRejected) < q.Quorum():
		c.onDenied(x, member, r.Code, now)
		return
	}
	for i := range x.ops {
		if i == culprit || len(x.ops) == 1 {
			x.fail(i, &UnknownError{err})
		} else {
			x.fail(i, &UnknownError{ErrBundleRejected})
		}
	}
	c.cfg.Bundle = 1 // so that no further operation fails because of another
	c.unanswered = now
	c.flow.answered()
	c.settle(x, nil)
}

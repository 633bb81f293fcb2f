package peers

import (
	"errors"
	"fmt"
	"net"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/transport"
)

// linkError is an error that tells an operator why there is no link. It wraps the error of the transport.
type linkError struct {
	text  string
	cause error
}

func (e *linkError) Error() string { return e.text }
func (e *linkError) Unwrap() error { return e.cause }

// reason returns why the link to a member is down, or why it last was.
func (s *Set) reason(x *transport.Link) error {
	if x.LastErr == nil {
		return &linkError{text: "no answer yet"}
	}
	if err := addrbook.Blame(x); err != nil {
		return &linkError{text: err.Error(), cause: x.LastErr}
	}
	return &linkError{text: s.explain(x.LastErr), cause: x.LastErr}
}

// dropReason describes a link that is up, but keeps dropping.
func (s *Set) dropReason(x *transport.Link) error {
	return fmt.Errorf("the connection keeps dropping: %w", s.reason(x))
}

// explanations are texts for operators, for those reasons of the transport that need one.
var explanations = []struct {
	reason transport.Reason
	text   string
}{
	{transport.ReasonReplaced, "another process uses the same key as that replica"},
	{transport.ReasonNotAdmitted, "it treats this replica as a client: it has another genesis, is in another epoch, or this replica was removed"},
	{transport.ReasonClientsFull, "it treats this replica as a client: it has another genesis, is in another epoch, or this replica was removed"},
	{transport.ReasonRefused, "it refuses connections from this replica and makes none itself; it may be unable to reach this replica's address"},
	{transport.ReasonTimeout, "the port is open, but nothing answers; the process may be paused"},
	{transport.ReasonHandshake, "the process at that address is not a replica"},
	{transport.ReasonIdle, "it has been silent for too long"},
}

func (s *Set) explain(err error) string {
	if errors.Is(err, crypto.ErrSigner) {
		return "this replica's signer does not sign the handshake: " + innermost(err).Error()
	}
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" && alert.Err.Error() == "tls: internal error" {
		return "it cannot complete the handshake; its signer may be down"
	}
	if other, ok := errors.AsType[*transport.IdentityError](err); ok {
		id, member := s.Member(other.Peer)
		switch {
		case other.Peer == s.cfg.Key:
			return "that address leads to this replica itself"
		case member:
			return fmt.Sprintf("that address leads to replica %d", id)
		}
		return "the process at that address has a key that is not a member's"
	}
	refused, ok := errors.AsType[*transport.RefusedError](err)
	if ok && (refused.Reason == transport.ReasonReplaced || refused.Reason == transport.ReasonDirection) {
		return "it is connected to another process that uses this replica's key"
	}
	for _, e := range explanations {
		if errors.Is(err, e.reason) {
			return e.text
		}
	}
	var waited interface{ Timeout() bool }
	if errors.As(err, &waited) && waited.Timeout() {
		return "no answer"
	}
	err = innermost(err)
	if reason, ok := errors.AsType[transport.Reason](err); ok {
		return reason.String()
	}
	return err.Error()
}

// innermost returns the first cause of an error, such as "connection refused". The errors around it contain addresses
// that differ for each attempt, so that each one would be logged.
func innermost(err error) error {
	for {
		inner := errors.Unwrap(err)
		if list, ok := err.(interface{ Unwrap() []error }); ok {
			inner = list.Unwrap()[len(list.Unwrap())-1]
		}
		if inner == nil {
			return err
		}
		err = inner
	}
}

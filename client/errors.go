package client

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Errors of operations. ErrForgotten and the errors that wrap it mean that the operation was executed. The others mean
// that it was not executed and never will be, unless they are wrapped in an *UnknownOutcomeError, where they say why
// the outcome is unknown.
var (
	// ErrForgotten means that the operation was executed once, but that its result is not available. By itself it means
	// that the cluster dropped the result from its cache before the client received it. ErrResultTooLong and
	// *ResultsDifferError wrap it.
	ErrForgotten = caller.ErrForgotten

	// ErrResultTooLong means that the operation was executed, once, and that its result is longer than what a replica
	// can send to a client (transport.Limits.ClientQueueBytesMax, 1 MiB by default).
	ErrResultTooLong = caller.ErrResultTooLong

	// ErrClosed means that the Client was closed.
	ErrClosed = caller.ErrClosed

	// ErrTooLarge means that the operation is longer than Genesis.OpBytes or Config.OpBytesMax allows. The limit for a
	// query is 8 bytes lower.
	ErrTooLarge = errors.New("client: operation too large")

	// ErrRefused means that the cluster can never execute the request, because its session window is smaller than any
	// that this version supports.
	ErrRefused = caller.ErrRefused

	// ErrSessionExpired means that the operation's session has ended, so the operation cannot be executed any more. It
	// always comes in an *UnknownOutcomeError, because an earlier transmission may have been executed while the session
	// was live, and the cluster no longer knows (spec X1). Read the application's state before you retry. The Client
	// continues with a new session. Operations also fail with it if the cluster does not know their session because all
	// replicas were restored from a backup.
	ErrSessionExpired = caller.ErrSessionExpired

	// ErrOverloaded means that f+1 replicas had replied "busy" to the operation when its context ended. It comes in an
	// *UnknownOutcomeError, together with the context's error.
	ErrOverloaded = caller.ErrOverloaded

	// ErrReply means that the cluster gave an answer that this version of the client does not know. It comes in an
	// *UnknownOutcomeError.
	ErrReply = caller.ErrReply

	// ErrUnanswered means that replicas answered later operations but not this one, despite many retransmissions, until
	// it blocked the session's window. It comes in an *UnknownOutcomeError. The Client has withdrawn the operation,
	// which cannot be executed any more once all earlier ones and a later one have been.
	ErrUnanswered = caller.ErrUnanswered

	// ErrOtherGenesis means that f+1 replicas have a different genesis than this Client. The operation was not
	// executed. The Client recovers when the replicas are restarted with the same genesis.
	ErrOtherGenesis = errors.New("client: the replicas have a different genesis; use the cluster's genesis.toml")

	// ErrRejected means that the admission hook of the application (pbft.ClientAdmitter) rejected the operation on f+1
	// replicas, hence on a correct one. The text has the hook's reason if they agree on it. It comes in an
	// *UnknownOutcomeError, because a replica that is faulty or has other rules can have it ordered all the same. The
	// Client has withdrawn the operation: it will not be executed any more once all earlier ones and a later one were.
	ErrRejected = caller.ErrRejected

	// ErrBundleRejected is like ErrRejected, for an operation that shared a request with the rejected one, or may have.
	// After any rejection the Client gives each new operation its own request, as with Config.Unbundled.
	ErrBundleRejected = caller.ErrBundleRejected

	// ErrForeign is returned by Resolve for an error that this Client did not return.
	ErrForeign = errors.New("client: the unknown outcome belongs to a different client")
)

// ResultsDifferError reports that an operation was executed once, but that no f+1 replicas agree on its result. Either
// the application is not deterministic, or the replicas run different versions of it. It wraps ErrForgotten.
type ResultsDifferError struct {
	Results []ReplicaResult // of the replicas that answered, ordered by id
}

// ReplicaResult is one replica's result for an operation.
type ReplicaResult struct {
	Replica message.ReplicaID
	Size    uint64 // of the result in bytes
	Start   []byte // the first 64 bytes of the result; nil if it was too long to be sent
}

// shownMax is how many results the text of a ResultsDifferError shows.
const shownMax = 8

// Error implements error.
func (e *ResultsDifferError) Error() string {
	b := []byte("client: executed, but the application is not deterministic: replicas have different results:")
	for i, r := range e.Results {
		if i == shownMax {
			b = fmt.Appendf(b, " and %d more", len(e.Results)-i)
			break
		}
		b = fmt.Appendf(b, " replica %d %q", r.Replica, r.Start)
		if r.Size > uint64(len(r.Start)) {
			b = fmt.Appendf(b, "... (%d bytes)", r.Size)
		}
		if i < len(e.Results)-1 {
			b = append(b, ',')
		}
	}
	return string(b)
}

// Unwrap returns ErrForgotten.
func (e *ResultsDifferError) Unwrap() error { return ErrForgotten }

// UnknownOutcomeError reports that an operation was sent and that its outcome is not known: it was executed either once
// or not at all. Unless the error wraps ErrSessionExpired, the operation may still be executed. Client.Resolve returns
// its outcome, unless the error wraps ErrSessionExpired, ErrUnanswered, ErrRejected, ErrBundleRejected, ErrReply or
// ErrClosed (spec X5).
//
// Once the outcome is known, it stays in memory for as long as the error does.
//
// If Resolve cannot learn the outcome, read the application's state before you retry. To keep the operation from being
// executed after that read, first wait for the client's earlier operations, with Resolve for any that have timed out or
// been canceled. Then complete another operation. After ErrClosed, use a new client with the same key for that.
type UnknownOutcomeError struct {
	Session message.SessionID
	Number  uint64         // of the operation in its session; it gets another if it is postponed (pbft.Budget)
	Digest  message.Digest // by which replicas identify the request
	Err     error          // why the wait ended: the context's error or one of this package's

	client *Client
	op     *caller.Op
	cause  string // why there was no answer then
}

// Error implements error.
func (e *UnknownOutcomeError) Error() string {
	return fmt.Sprintf("client: unknown outcome of operation %d of session %d.%d (%v): %v%s",
		e.Number, e.Session.Seq, e.Session.Pos, e.Digest, e.Err, e.cause)
}

// Unwrap returns Err.
func (e *UnknownOutcomeError) Unwrap() error { return e.Err }

// UnprovenError reports that an operation was executed once, with this result, but that too few replicas signed the
// result to form a proof. It cannot be signed later. To get a proof, submit a new operation, such as one that reads
// what the first one wrote. It wraps ErrForgotten.
//
// A replica cannot sign if it has restarted from a later snapshot or saved session table, if it has been removed, or if the
// result has left its reply cache.
type UnprovenError struct {
	Result []byte
	Err    error // the context's error, ErrClosed, ErrUnanswered, or an error that says that too few replicas can still sign

	why string // the reason of each replica that has not signed
}

// Error implements error.
func (e *UnprovenError) Error() string {
	return fmt.Sprintf("client: executed, but there is no proof of the result: %v; to get a proof, submit a new operation that reads the outcome; %s", e.Err, e.why)
}

// Unwrap returns ErrForgotten and Err.
func (e *UnprovenError) Unwrap() []error { return []error{ErrForgotten, e.Err} }

// explain converts an error of package caller to this package's type. cause is the text from Client.cause.
func (c *Client) explain(o *caller.Op, err error, cause string) error {
	switch e := err.(type) { //nolint:errorlint // the caller's own, never wrapped
	case *caller.UnknownError:
		x := o.Call()
		r := x.Request()
		return &UnknownOutcomeError{Session: r.Session, Number: r.Number, Digest: x.Digest(), Err: e.Err, client: c, op: o, cause: cause}
	case *caller.DifferError:
		differ := new(ResultsDifferError)
		for _, r := range e.Results {
			differ.Results = append(differ.Results, ReplicaResult(r))
		}
		return differ
	}
	return err
}

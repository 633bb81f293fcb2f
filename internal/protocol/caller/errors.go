package caller

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Errors of operations. Package client exports and documents them.
var (
	ErrForgotten            = errors.New("client: the operation was executed, but the replicas no longer have its result")
	ErrResultTooLong  error = tooLongError{}
	ErrClosed               = errors.New("client: closed")
	ErrRefused              = errors.New("client: the operation was refused because the cluster's session window is smaller than this client supports; use the same release as the replicas")
	ErrSessionExpired       = errors.New("client: session expired")
	ErrOverloaded           = errors.New("client: cluster overloaded")
	ErrReply                = errors.New("client: unknown kind of reply")
	ErrUnanswered           = errors.New("client: later operations were answered and this one was not")
)

// UnknownError reports that an operation may or may not have been executed, and why the wait for it ended (spec X5).
type UnknownError struct{ Err error }

// Error implements error.
func (e *UnknownError) Error() string { return "client: unknown outcome: " + e.Err.Error() }

// Unwrap returns Err.
func (e *UnknownError) Unwrap() error { return e.Err }

// tooLongError is the type of ErrResultTooLong.
type tooLongError struct{}

// Error implements error.
func (tooLongError) Error() string { return "client: executed, but the result is too long to be sent" }

// Unwrap returns ErrForgotten.
func (tooLongError) Unwrap() error { return ErrForgotten }

func tooLong(size uint64) error { return fmt.Errorf("%w: %d bytes", ErrResultTooLong, size) }

// DifferError reports that an operation was executed and that correct replicas returned different results. It wraps
// ErrForgotten.
type DifferError struct {
	Results []Result // of the replicas that answered, ordered by id
}

// Result is one replica's result for an operation.
type Result struct {
	Replica message.ReplicaID
	Size    uint64 // of the result in bytes
	Start   []byte // the first shownBytes of the result; nil if it was too long to be sent
}

// shownBytes is how many bytes of each differing result are kept.
const shownBytes = 64

// Error implements error.
func (e *DifferError) Error() string { return "client: executed, but replicas have different results" }

// Unwrap returns ErrForgotten.
func (e *DifferError) Unwrap() error { return ErrForgotten }

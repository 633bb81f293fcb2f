package userclient

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/state/result"
)

var (
	// ErrNotSent means that the envelope was neither saved nor sent, so it is safe to call Do again. It is wrapped together
	// with the cause, such as the context's error or client.ErrTooLarge.
	ErrNotSent = errors.New("userclient: the operation was not sent")

	// ErrValueLost means that the operation has succeeded. Its first reply was lost, and its value was longer than
	// signed.RememberedBytes.
	ErrValueLost = errors.New("userclient: the operation has succeeded, but its value is no longer available")

	// ErrWithdrawalExecuted wraps [ErrWithdrawn]. The operation is never executed, but rules before edition 3 have accepted the
	// payload signed.Withdrawal as an operation of this user. Read the state to learn what that has done.
	ErrWithdrawalExecuted = fmt.Errorf("%w, but the application has executed the withdrawal as an operation", ErrWithdrawn)

	// ErrTooOld means that the cluster no longer remembers the nonce. The operation may have been executed, but will not
	// be from now on. It comes in an *UnknownOutcomeError.
	ErrTooOld = errors.New("the cluster no longer remembers its nonce; read the state to learn whether it was executed")
)

// Refusals whose text is not the application's.
const (
	// ErrTaken means that another envelope has used the nonce, so this one is never executed.
	ErrTaken result.Error = "userclient: another envelope has used the nonce; give each client its own key"
	// ErrWithdrawn means that [Client.Withdraw] has used the nonce, so the operation is never executed.
	ErrWithdrawn result.Error = "userclient: the operation was withdrawn"
	// ErrReasonLost is like ErrValueLost for a refusal.
	ErrReasonLost result.Error = "userclient: the operation was refused, but the reason is no longer available"
)

// UnknownOutcomeError reports that an operation may have been executed, or may be executed later. Pass the envelope to
// [Client.Resolve] or [Client.Withdraw]. Do not call Do again, because that would be a second operation.
type UnknownOutcomeError struct {
	Envelope []byte
	Err      error // why the wait ended, such as the context's error, ErrTooOld, client.ErrRejected or client.ErrClosed
}

// Error implements error.
func (e *UnknownOutcomeError) Error() string {
	return fmt.Sprintf("userclient: the outcome of the operation is unknown: %v", e.Err)
}

// Unwrap returns Err.
func (e *UnknownOutcomeError) Unwrap() error { return e.Err }

func notSent(cause error) error { return fmt.Errorf("%w: %w", ErrNotSent, cause) }

func isUnknown(err error) bool { return errors.As(err, new(*UnknownOutcomeError)) }

package boot

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Errors of a start that callers test for. Package pbft exports and documents them.
var (
	ErrStartAgain          = life.ErrStartAgain
	ErrUnconfirmedSnapshot = errors.New("this replica started from a snapshot that no quorum has confirmed")
)

// RestoreError says that the application does not restore a snapshot that the replica needs. See pbft.RestoreError.
type RestoreError struct {
	Seq   message.Seq
	Again uint64
	Cause error
}

// Error implements error.
func (e *RestoreError) Error() string {
	return fmt.Sprintf("%v. The log up to block %d is gone, so this replica cannot start without that snapshot", e.Cause, e.Seq)
}

// Symptom is for package remedy.
func (e *RestoreError) Symptom() remedy.Symptom {
	return remedy.Symptom{Kind: remedy.Unrestorable, Seq: e.Seq, Again: e.Again}
}

// Unwrap returns the cause.
func (e *RestoreError) Unwrap() error { return e.Cause }

// RewrittenError says that this program computes a different result than the log records. See pbft.RewrittenError.
type RewrittenError struct {
	Seq              message.Seq
	Operation        int
	Asked, Told, Now string
	Again            uint64
}

// Error implements error.
func (e *RewrittenError) Error() string {
	return fmt.Sprintf("pbft: %s. The program or its settings have changed, the application is not deterministic, or the hardware has failed", e.difference())
}

// Symptom is for package remedy.
func (e *RewrittenError) Symptom() remedy.Symptom {
	return remedy.Symptom{Kind: remedy.Rewritten, Seq: e.Seq, Again: e.Again}
}

func (e *RewrittenError) difference() string {
	return fmt.Sprintf("block %d, operation %d (%s): clients were told %s, this program says %s", e.Seq, e.Operation, e.Asked, e.Told, e.Now)
}

// fixError is the refusal of a new recovery generation in which other operations would be executed (spec C6).
type fixError struct{ *RewrittenError }

// Error implements error.
func (e fixError) Error() string {
	return fmt.Sprintf("pbft: %s. So the fix changes which operations are postponed, and acknowledged ones would be repeated or lost", e.difference())
}

// Symptom is for package remedy.
func (e fixError) Symptom() remedy.Symptom {
	return remedy.Symptom{Kind: remedy.Postponed, Seq: e.Seq}
}

// Unwrap returns the difference.
func (e fixError) Unwrap() error { return e.RewrittenError }

// certifiedError is a changed result that a checkpoint covers. The error about that checkpoint follows.
type certifiedError struct{ *RewrittenError }

// Error implements error.
func (e certifiedError) Error() string { return "pbft: " + e.difference() }

// Symptom leaves the remedy to the error about the checkpoint.
func (certifiedError) Symptom() remedy.Symptom { return remedy.Symptom{} }

// Unwrap returns the difference.
func (e certifiedError) Unwrap() error { return e.RewrittenError }

package boot

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Errors of a start that say what to do next. Package pbft exports and documents them.
var (
	ErrStartAgain          = life.ErrStartAgain
	ErrUnconfirmedSnapshot = errors.New("this replica started from a snapshot that no quorum has confirmed; if it runs the same " +
		"program as the others and they are running, move its snapshot files away and delete the storage of a durable application. It will then download their state")
)

// RestoreError says that the application does not restore a snapshot that the replica needs. See pbft.RestoreError.
type RestoreError struct {
	Seq   message.Seq
	Again uint64
	Cause error
}

// Error implements error.
func (e *RestoreError) Error() string {
	return fmt.Sprintf("%v. The log up to block %d is gone, so this replica cannot start without that snapshot. "+
		"Start a program whose Restore and Digest reproduce the state. If other replicas have a snapshot that restores, you can instead move this replica's "+
		"snapshot files away and delete the storage of a durable application; it will then download theirs. "+
		"If no replica starts and only the digest differs, you can give up what the snapshot does not restore: "+
		"set accept_snapshot = %d and again = %d on every replica (AcceptSnapshot and Again in a program). If the replicas name different blocks, "+
		"take the highest, and copy its files to those that lack it. Accept only a snapshot that a correct replica has made itself, "+
		"because f+1 faulty members can forge a download", e.Cause, e.Seq, e.Seq, e.Again)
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
	return fmt.Sprintf("pbft: %s. The program or its settings have changed, the application is not deterministic, or the hardware has failed. "+
		"To keep the old results, start the earlier program and settings, or a program that executes old blocks by the old rules (pbft.Versioned). "+
		"If the other replicas are running and only this one's old results were wrong, set accept_results = %d on this replica. "+
		"To give up the old results, fix the application and start all members with again = %d (AcceptResults and Again in a program). "+
		"In each case, first delete the storage of a durable application, and keep the log", e.difference(), e.Seq, e.Again)
}

func (e *RewrittenError) difference() string {
	return fmt.Sprintf("block %d, operation %d (%s): clients were told %s, this program says %s", e.Seq, e.Operation, e.Asked, e.Told, e.Now)
}

// fixError is the refusal of a new recovery generation in which other operations would be executed (spec C6).
type fixError struct{ *RewrittenError }

// Error implements error.
func (e fixError) Error() string {
	return fmt.Sprintf("pbft: %s. So the fix changes which operations are postponed, and acknowledged ones would be repeated or lost. "+
		"Let it charge the block's budget as the earlier program did, or go back to that program and the earlier value of again. "+
		"To go on regardless, as a cluster that has diverged must, set accept_results = %d on this replica (AcceptResults in a program), "+
		"and reconcile the operations that it lists as corrections. "+
		"In each case, first delete the storage of a durable application unless it rebuilds itself, and keep the log", e.difference(), e.Seq)
}

// Unwrap returns the difference.
func (e fixError) Unwrap() error { return e.RewrittenError }

// certifiedError is a changed result that a checkpoint covers. The advice follows in the error about that checkpoint.
type certifiedError struct{ *RewrittenError }

// Error implements error.
func (e certifiedError) Error() string { return "pbft: " + e.difference() }

// Unwrap returns the difference.
func (e certifiedError) Unwrap() error { return e.RewrittenError }

package pbft

import (
	"context"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
)

// cleanUp releases everything once the goroutines have ended. If the application takes long to return, the log is
// closed before it does.
func (r *Replica) cleanUp() {
	defer close(r.gone)
	<-r.life.Done()
	err, log := r.net.Close(), r.life.Log
	sound := r.engine.Wait()
	limit, cancel := context.WithTimeout(context.Background(), life.Patience)
	defer cancel()
	r.snapshots.Wait(limit)
	life.Await(limit, r.watched)
	if sound && keepsState(r.Err()) {
		if err := r.exec.SaveLast(limit); err != nil {
			r.closeErr = fmt.Errorf("pbft: no snapshot on the disk is usable and none could be saved, so the next start has to download the state: %w", err)
			log.Error("no usable snapshot at shutdown, so the next start must download one", "err", r.closeErr)
		}
	}
	if sound { // no client is told anything any more, so these are the last results (spec X9)
		err = errors.Join(err, r.store.Flush())
	}
	if path, newest := r.missingSegment(); newest {
		r.lostLog = true
		r.closeErr = errors.Join(fmt.Errorf("pbft: %s was deleted or replaced while the replica ran, so it must not vote with what is there now; see %s", path, deletedRunbook), r.closeErr)
		log.Error("the replica has stopped without its log", "err", r.closeErr)
	}
	if err = errors.Join(err, r.cfg.Log.Close()); err != nil {
		log.Warn("closing", "err", err)
	}
	if err := r.exec.Wait(limit); err != nil {
		r.closeErr = errors.Join(err, r.closeErr)
		log.Error("the replica stopped without waiting for the application", "err", r.closeErr)
		return
	}
	if !sound {
		r.closeErr = errors.Join(r.closeErr, r.exec.DiscardUnproven(limit))
	}
	if err := r.exec.WaitForViews(limit); err != nil {
		r.closeErr = errors.Join(err, r.closeErr)
		log.Error("the replica stopped without waiting for a query", "err", r.closeErr)
	}
}

// keepsState reports whether a replica that stops for this reason should be able to start from its state (spec C8).
func keepsState(reason error) bool {
	_, diverged := errors.AsType[*core.DivergedError](reason)
	return !diverged && !errors.Is(reason, ErrStateFetched) && !errors.Is(reason, ErrDurability) && !errors.Is(reason, ErrApplication)
}

// Close stops the replica and waits until its goroutines have ended and the log is closed. It returns the error that
// had stopped the replica before, or nil. All that was acknowledged is in the log by then, and Close fails if the log
// has been deleted or replaced. If the log is compacted, Close reads the newest snapshot, and writes a new one if none is
// whole. That takes time in proportion to the state, and Close returns an error if it fails. A primary first hands over
// to the next one, for at most 2 seconds (spec V8).
//
// Close waits at most 10 seconds for a call of the application, which may be waiting for the caller of Close. The error
// then matches ErrApplication, and that call still runs and uses what it uses. If the application itself calls Close,
// Close returns ErrReentrant at once, and the replica stops once the application has returned.
func (r *Replica) Close() error {
	if r.life.Inside() {
		r.life.Stop(ErrClosed)
		return ErrReentrant
	}
	r.engine.HandOver()
	r.life.Stop(ErrClosed)
	<-r.gone
	switch err := r.Err(); {
	case errors.Is(err, ErrClosed):
		return r.closeErr
	case r.lostLog && (errors.Is(err, ErrStateFetched) || errors.Is(err, ErrStartAgain)): // the caller would start it with an older copy
		return r.closeErr
	case r.closeErr != nil:
		return errors.Join(err, r.closeErr)
	default:
		return err
	}
}

// Done is closed when the replica has stopped, for whatever reason.
func (r *Replica) Done() <-chan struct{} { return r.gone }

// Err returns nil while the replica runs, and then why it stopped. Test the error with errors.Is and errors.As:
//
//   - ErrClosed, ErrStateFetched or ErrRemoved, if nothing has failed.
//   - ErrStartAgain, if a provisional snapshot was not confirmed (spec G9).
//   - ErrDurability or ErrApplication, if the disk or the application has failed.
//   - *VersionError, if this program is too old for the next block.
//   - *RewrittenError, if a block that Start could not yet execute has other results than before.
//   - *core.ForgottenError, if the log lacks a vote that this replica has signed.
//   - *core.ForkedError, *core.DivergedError or *core.NondeterministicError, if the replicas disagree.
func (r *Replica) Err() error { return r.life.Err() }

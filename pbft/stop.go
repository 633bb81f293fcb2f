package pbft

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"
)

// recovered does what recover does, in a goroutine of its own: an application may end that, or not return though
// Config.Context has ended. Then it is left behind, as by Close.
func (r *Replica) recovered() error {
	if err := r.interrupted(); err != nil {
		return err
	}
	end := make(chan error, 1)
	go ending("start", r.recover, func(err error) {
		if !errors.Is(err, r.Err()) { // else err says more
			err = cmp.Or(r.Err(), err)
		}
		end <- err
	})
	select {
	case err := <-end:
		return err
	case <-r.starting.Done():
	}
	limit, cancel := context.WithTimeout(context.Background(), callMax)
	defer cancel()
	select {
	case err := <-end:
		return cmp.Or(err, r.interrupted())
	case <-limit.Done():
		return errors.Join(r.interrupted(), r.behind())
	}
}

// interrupted returns why Start is to end early, nil once it has returned.
func (r *Replica) interrupted() error {
	if r.starting.Err() == nil {
		return nil
	}
	return fmt.Errorf("pbft: start interrupted: %w", context.Cause(r.starting))
}

// guard runs one of the replica's goroutines. Whatever ends it ends the replica.
func (r *Replica) guard(name room, run func() error) func() {
	return func() {
		r.enlist(name)
		ending(name, run, r.stop)
	}
}

// ending runs a function and tells end why it has ended, be it a panic, or runtime.Goexit in code that the replica was
// given.
func ending(name room, run func() error, end func(error)) {
	err := fmt.Errorf("pbft: the %s was ended by runtime.Goexit", name)
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("pbft: own bug: %v\n%s", p, debug.Stack())
		}
		end(err)
	}()
	err = run()
}

// shutdown says whether the replica stops, and why: all that most parts of it need to know of the whole.
type shutdown struct {
	done  chan struct{} // closed when the replica begins to stop
	cause atomic.Pointer[error]
}

// begin reports whether this cause is the first.
func (s *shutdown) begin(cause error) bool {
	first := s.cause.CompareAndSwap(nil, &cause)
	if first {
		close(s.done)
	}
	return first
}

// Err returns nil while the replica runs.
func (s *shutdown) Err() error {
	if e := s.cause.Load(); e != nil {
		return *e
	}
	return nil
}

// stop begins to stop the replica. The first cause is kept.
func (r *Replica) stop(err error) {
	if err == nil {
		err = ErrClosed
	}
	if r.Err() == nil {
		r.exec.showResults(err) // before anybody can see it
		err = r.explainDivergence(err)
	}
	if !r.begin(err) {
		return
	}
	r.syncer.wake()
	r.exec.wake()
	r.server.wake()
	if !inOrder(err) {
		r.log.Error("replica stopped", "err", err)
	}
}

// inOrder reports whether a replica that stops for this reason ends in good order (spec R2).
func inOrder(err error) bool { return errors.Is(err, ErrClosed) || errors.Is(err, ErrStateFetched) }

// callMax bounds how long a replica that stops waits for the application.
const callMax = 10 * time.Second

// cleanUp lets go of everything once the goroutines have ended. The log is closed before the application has returned,
// if that takes long: it has no part in what the log is to hold.
func (r *Replica) cleanUp() {
	<-r.done
	netErr := r.net.Close()
	r.wg.Wait()
	limit, cancel := context.WithTimeout(context.Background(), callMax)
	defer cancel()
	r.exec.snapshots.wait(limit)
	if r.scrubbed != nil {
		awaitClosed(limit, r.scrubbed)
	}
	if err := r.saveBeforeStop(limit); err != nil {
		r.left = fmt.Errorf("pbft: no snapshot on the disk is usable and none could be saved, so the next start has to download the state: %w", err)
		r.log.Error("the state was not saved", "err", r.left)
	}
	logErr := errors.Join(r.syncer.finish(), r.cfg.Log.Close())
	for _, err := range []error{netErr, logErr} {
		if err != nil {
			r.log.Warn("closing", "err", err)
		}
	}
	if !awaitClosed(limit, r.exec.ended) {
		r.left = errors.Join(r.behind(), r.left)
		r.log.Error("the application is left behind", "err", r.left)
	}
	close(r.gone)
}

// awaitClosed waits until a channel is closed or ctx ends, and reports whether the channel is closed.
func awaitClosed(ctx context.Context, ch <-chan struct{}) bool {
	select {
	case <-ch:
	case <-ctx.Done():
	}
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// behind says that the application did not return.
func (r *Replica) behind() error {
	return fmt.Errorf("%w: it has not returned from a call after block %d, for which the replica waited %v to stop", ErrApplication, r.exec.applied(), callMax)
}

// Close stops the replica and waits until all its goroutines have ended and the log is closed. It returns what had
// stopped the replica before, or nil. What was acknowledged is in the log by then. If the log is compacted, Close reads
// the newest snapshot, and writes a new one if none is whole. That takes as long as the state is large, and Close
// returns an error if it fails.
//
// Close waits for the one call of the application that is under way, but no longer than 10 seconds: it may never
// return, if it waits for whoever calls Close. Then the error matches ErrApplication, all but that call has ended, and
// what the application uses is still in use. Called from within the application, Close does not wait, and returns
// ErrReentrant: the replica ends once the application has returned.
func (r *Replica) Close() error {
	r.stop(ErrClosed)
	if r.within() != outside {
		return ErrReentrant
	}
	<-r.gone
	switch err := r.Err(); {
	case errors.Is(err, ErrClosed):
		return r.left
	case r.left != nil:
		return errors.Join(err, r.left)
	default:
		return err
	}
}

// Done is closed when the replica has stopped, for whatever reason.
func (r *Replica) Done() <-chan struct{} { return r.gone }

// Err returns nil while the replica runs, then why it stopped: ErrClosed, or one that matches ErrDurability,
// ErrApplication, *core.ForkedError, *core.DivergedError or *core.NondeterministicError.
func (r *Replica) Err() error { return r.shutdown.Err() }

// room is what a goroutine of the replica does.
type room string

const (
	outside    room = "" // it is not the replica's
	inLoop     room = "loop"
	inSyncer   room = "syncer"
	inServer   room = "server"
	inExecutor room = "executor"
	inExchange room = "exchange"
	inScrub    room = "scrub"
)

// enlist notes that the goroutine is the replica's own, and marks it for within.
func (r *Replica) enlist(name room) {
	debug.SetPanicOnFault(true)
	r.rooms.Store(goroutine(), name)
}

// within returns in which of the replica's own goroutines it is called, by the application for instance, or by a logger
// or a log: whoever waits there for the replica waits for ever.
//
// A goroutine's name is found in the text of its stack only, which takes longer than many an operation. So it is read
// in marked goroutines alone. The mark is the one thing that the runtime keeps for each goroutine and gives back; that
// a fault in mapped memory, as databases have it, becomes a panic and stops this replica alone, is as it should be.
func (r *Replica) within() room {
	marked := debug.SetPanicOnFault(false)
	debug.SetPanicOnFault(marked)
	if !marked {
		return outside
	}
	name, _ := r.rooms.Load(goroutine())
	at, _ := name.(room)
	return at
}

// goroutine returns the number of the goroutine that calls it.
func goroutine() string {
	var buf [32]byte
	head := buf[:runtime.Stack(buf[:], false)] // goroutine 18 [running]
	number, _, _ := bytes.Cut(bytes.TrimPrefix(head, []byte("goroutine ")), []byte(" "))
	return string(number)
}

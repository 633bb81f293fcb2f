package apply

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/panics"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
)

// pendingCall waits for the executor.
type pendingCall struct {
	f    func()
	done chan struct{} // closed once f has returned
}

// betweenBlocks has the executor's goroutine call f between any two blocks, and waits for that. It returns an error if
// ctx ends or the replica stops first. A goroutine that reads a client's link waits here, so each client has at most
// two calls queued, and a flood delays only its sender (spec D1, D2).
func (x *Executor) betweenBlocks(ctx context.Context, f func()) error {
	select {
	case <-x.schedule(f):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-x.Done():
		return x.Err()
	}
}

// schedule queues a call for the executor's goroutine. The channel is closed once f has returned.
func (x *Executor) schedule(f func()) <-chan struct{} {
	c := pendingCall{f, make(chan struct{})}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.calls = append(x.calls, c)
	x.cond.Signal()
	return c.done
}

// busy returns how long the current call of the application has taken.
func (x *Executor) busy() time.Duration {
	if began := x.callSince.Load(); began != 0 {
		return x.Clock.Now().Sub(clock.At(began))
	}
	return 0
}

// stuckAfter is the time after which a call of the application is reported as stuck.
const stuckAfter = 10 * time.Second

// WarnIfStuck logs a warning, once, if a call of the application does not return.
func (x *Executor) WarnIfStuck() {
	began := x.callSince.Load()
	if x.busy() <= stuckAfter || x.warnedOf.Swap(began) == began {
		return
	}
	log := x.Log.With("after_block", x.callAfter.Load(), "for", x.busy().Round(time.Second))
	if c := x.running(); c.Function != "" {
		log.Warn("the application has not returned from a call; see docs/recovery.md#a-call-does-not-return", "call", c.String())
		return
	}
	log.Warn("the application has not returned from a call; it may have deadlocked by calling its own Replica, so take a goroutine dump")
}

// LongCall describes a function of state.Config that holds up the executor, or returns "" (spec X24).
func (x *Executor) LongCall() string {
	c := x.running()
	if c.Function == "" || x.busy() <= stuckAfter {
		return ""
	}
	return fmt.Sprintf("the application has held up the replica for over %v after block %d, and is in call %d, %v; see docs/recovery.md#a-call-does-not-return",
		stuckAfter, x.callAfter.Load(), c.Number, c)
}

// running is extension.Store.Running for any application.
func (x *Executor) running() extension.Call {
	if store := x.App.Store(); store != nil {
		return store.Running()
	}
	return extension.Call{}
}

// call calls the application. If that panics, or ends the goroutine as a failed assertion of a test does, the replica
// stops with an error that says where.
func (x *Executor) call(f func()) (err error) {
	if err := cmp.Or(x.failed, x.Interrupted()); err != nil {
		return err
	}
	x.callAfter.Store(uint64(x.Point().Seq))
	x.callSince.Store(x.Clock.Now().Nanos())
	returned := false
	defer func() {
		x.callSince.Store(0)
		if returned {
			return
		}
		switch p := recover().(type) {
		case nil:
			exited := fmt.Errorf("%w: it called runtime.Goexit after block %d, as a failed assertion of a test does", life.ErrApplication, x.callAfter.Load())
			x.Stop(remedy.Mark(exited, remedy.Symptom{Kind: remedy.BrokenContract}))
		case exec.Aborted:
			err = fmt.Errorf("%w: %w", life.ErrApplication, p)
			x.failed = err
			x.Stop(err)
		default:
			err = x.panicError(p, panics.Site())
			x.failed = err
			x.Stop(err) // first, for a logger may close the replica
			x.Log.Error("the application panicked", "panic", p, "stack", string(debug.Stack()))
		}
	}()
	f()
	returned = true
	return nil
}

// stopOnDamage stops even an idle replica when package state finds damage in the background. Damage that it has found
// already fails the executor's first call.
func (x *Executor) stopOnDamage() {
	if x.App.Store() == nil {
		return
	}
	x.App.Store().OnScrubFailure(func(err error) {
		x.Stop(fmt.Errorf("%w: %w", life.ErrApplication, exec.Aborted{Cause: err}))
	})
}

// DiscardUnproven has an application that defers its writes drop those that a failed log does not prove (spec X7). It is
// called after Wait. ctx bounds the wait, because the program itself may be calling the application.
func (x *Executor) DiscardUnproven(ctx context.Context) error {
	if !x.App.DefersWrites() {
		return nil
	}
	result := make(chan error, 1)
	go func() { result <- x.App.Store().Detach() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return x.Stuck()
	}
}

// Stuck returns the error for a call of the application that does not return.
func (x *Executor) Stuck() error {
	return fmt.Errorf("%w: it has not returned from a call after block %d, although the stopping replica waited for %v; "+
		"end the process, and start the replica with its data unchanged", life.ErrApplication, x.callAfter.Load(), life.Patience)
}

// Interrupted returns why the start is to end early, or nil.
func (x *Executor) Interrupted() error {
	if x.Starting.Err() == nil {
		return nil
	}
	return fmt.Errorf("pbft: start interrupted: %w", context.Cause(x.Starting))
}

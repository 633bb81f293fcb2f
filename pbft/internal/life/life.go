// Package life manages the lifecycle of a replica's goroutines, and holds the clock, logger and measurements that its
// parts share. A replica is fail-stop, so when one of its goroutines ends, for whatever reason, all others end too.
//
// The package owns no goroutine. It runs those of the other parts.
package life

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/internal/goroutine"
)

// Errors that several parts know. Package pbft exports and documents them.
var (
	ErrConfig       = errors.New("pbft: invalid configuration")
	ErrReentrant    = errors.New("pbft: called from within the application, which would deadlock; call it from another goroutine")
	ErrClosed       = errors.New("pbft: replica closed")
	ErrApplication  = exec.ErrApplication
	ErrStartAgain   = errors.New("pbft: a snapshot did not restore and was set aside; start the replica again with a new Application")
	ErrStateFetched = errors.New("pbft: a newer snapshot was downloaded; start the replica again with a new Application")
)

// Graceful reports whether a replica that stops for this reason shuts down gracefully (spec R2).
func Graceful(err error) bool { return errors.Is(err, ErrClosed) || errors.Is(err, ErrStateFetched) }

// Life is the time from a start to the first reason to stop. Its methods are safe for concurrent use.
type Life struct {
	Clock clock.Clock
	Log   *slog.Logger
	// Explain may add to the reason to stop before anybody can see it. It is optional, and must be set before the first
	// goroutine starts.
	Explain func(error) error
	// Measures are the counters and histograms of all parts.
	Measures measure.Replica

	ctx     context.Context
	cancel  context.CancelCauseFunc
	stopped sync.Once
	own     sync.Map // the ids of the goroutines that Go has started
}

// New returns a life that has just begun.
func New(c clock.Clock, log *slog.Logger) *Life {
	l := &Life{Clock: c, Log: log}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// Done is closed when the replica begins to stop.
func (l *Life) Done() <-chan struct{} { return l.ctx.Done() }

// Context returns a context that ends when the replica begins to stop.
func (l *Life) Context() context.Context { return l.ctx }

// Err returns nil while the replica runs, and then the reason why it stops.
func (l *Life) Err() error {
	if l.ctx.Err() == nil {
		return nil
	}
	return context.Cause(l.ctx)
}

// Stop begins to stop the replica and does not wait. The first reason is kept, and nil means ErrClosed.
func (l *Life) Stop(err error) {
	first := false
	l.stopped.Do(func() {
		err = cmp.Or(err, ErrClosed)
		if l.Explain != nil {
			err = l.Explain(err)
		}
		l.cancel(err)
		first = true
	})
	if first && !Graceful(err) { // outside of Do, because a logger may close the replica
		l.Log.Error("replica stopped", "err", err)
	}
}

// NewCond returns a condition variable whose waiters are also woken when the replica begins to stop.
func (l *Life) NewCond(mu *sync.Mutex) *sync.Cond {
	cond := sync.NewCond(mu)
	context.AfterFunc(l.ctx, func() {
		mu.Lock()
		defer mu.Unlock()
		cond.Broadcast()
	})
	return cond
}

// Until returns how long a timer must run for a deadline. The zero deadline means that there is none.
func (l *Life) Until(deadline clock.Instant) time.Duration {
	if deadline.IsZero() {
		return time.Hour
	}
	return max(deadline.Sub(l.Clock.Now()), 0)
}

// Go runs one of the replica's goroutines, and stops the replica when that ends. The channel is closed afterwards.
func (l *Life) Go(name string, run func() error) <-chan struct{} {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.own.Store(goroutine.ID(), nil)
		Guard(name, run, l.Stop)
	}()
	return ended
}

// Inside reports whether the caller runs in a goroutine that Go has started, as the application, the logger and the log
// do. Such a caller must not wait for the replica.
func (l *Life) Inside() bool {
	_, ok := l.own.Load(goroutine.ID())
	return ok
}

// Next waits for changed if wait is set. It returns an error if no more blocks will follow.
func (l *Life) Next(ctx context.Context, changed <-chan struct{}, wait bool) error {
	if wait {
		if l.Inside() {
			return ErrReentrant // the next block is only executed after the call that is under way
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-l.Done():
		}
	}
	return cmp.Or(ctx.Err(), l.Err())
}

// Guard calls run and then tells end why it has ended, even after a panic or runtime.Goexit.
func Guard(name string, run func() error, end func(error)) {
	err := fmt.Errorf("pbft: the %s was ended by runtime.Goexit", name)
	defer func() {
		if p := recover(); p != nil {
			err = InternalError(p)
		}
		end(err)
	}()
	// Databases map their files into memory. A fault there then stops this replica instead of the whole process.
	debug.SetPanicOnFault(true)
	err = run()
}

// InternalError describes a panic outside the application. Call it in the function that has recovered p.
func InternalError(p any) error {
	return fmt.Errorf("pbft: internal error, please report it: %v\n%s", p, debug.Stack())
}

// Patience bounds how long a replica that stops waits for the application.
const Patience = 10 * time.Second

// Await waits until a channel is closed or ctx ends, and reports whether the channel is closed.
func Await(ctx context.Context, ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	case <-ctx.Done():
	}
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

package twothirds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Member is a replica within a larger program, and stays valid when that replica restarts. Its methods are safe for
// concurrent use. The application must not wait for Submit, Read or Close, because they may be waiting for it.
type Member struct {
	current atomic.Pointer[incarnation]
	stop    context.CancelFunc
	done    chan struct{}
	err     error // final once done is closed
}

// An incarnation is one start of a member.
type incarnation struct {
	replica  *pbft.Replica
	replaced chan struct{} // closed once the next one runs
}

// Open starts the replica that a node.toml describes, and returns once it runs. A replica that joins a cluster first
// waits until its key is a member. If ctx ends before the replica runs, Open closes what it has opened, and returns the
// cause. Afterwards ctx has no effect, and the caller must call Close.
//
// Open creates and locks the application's directory, which is the log's path with ".app" appended. It calls open
// before each start and for scratch copies, and closes each instance, as [Main] describes. A panic in open becomes an
// error that matches pbft.ErrApplication. The Config is as for [Start], but its Log must be empty. Bootstrap and Learn
// apply only until a start has succeeded.
func Open(ctx context.Context, file string, open func(dir string) (pbft.Config, error)) (*Member, error) {
	n, err := readToStart(file)
	if err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	m := &Member{stop: stop, done: make(chan struct{})}
	started := make(chan struct{})
	m.current.Store(&incarnation{replaced: started})
	go func() {
		defer close(m.done)
		m.err = errGoexit // unless Embed returns
		m.err = cli.Embed(life, n, recovering(open), m.replace)
	}()
	select {
	case <-started:
		return m, nil
	case <-m.done:
		return nil, m.Close()
	case <-ctx.Done():
		return nil, errors.Join(context.Cause(ctx), m.Close())
	}
}

var errGoexit = fmt.Errorf("%w: runtime.Goexit was called while it was opened or closed", pbft.ErrApplication)

// recovering turns a panic into an error, because open runs on a goroutine where the caller of Open cannot recover it.
func recovering(open func(string) (pbft.Config, error)) func(string) (pbft.Config, error) {
	return func(dir string) (_ pbft.Config, err error) {
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("%w: panic: %v\n%s", pbft.ErrApplication, p, debug.Stack())
			}
		}()
		return open(dir)
	}
}

func (m *Member) replace(r *pbft.Replica) {
	old := m.current.Swap(&incarnation{replica: r, replaced: make(chan struct{})})
	close(old.replaced)
}

// Replica returns the newest replica, for its other methods and for [Reload]. It is never nil, but it has stopped while
// the member restarts, so call Replica for each use. To stop the member, call [Member.Close].
func (m *Member) Replica() *pbft.Replica { return m.current.Load().replica }

// Submit is like [pbft.Replica.Submit], but waits while the member restarts. It never executes op twice: if op was in
// flight when the replica stopped, the error is a *pbft.UnknownOutcomeError. After any other error, op is not executed.
func (m *Member) Submit(ctx context.Context, op []byte) ([]byte, error) {
	return m.call(ctx, func(r *pbft.Replica) ([]byte, error) { return r.Submit(ctx, op) })
}

// Read is like [pbft.Replica.Read], but repeats the query if the member restarts meanwhile.
func (m *Member) Read(ctx context.Context, query []byte) ([]byte, error) {
	return m.call(ctx, func(r *pbft.Replica) ([]byte, error) { return r.Read(ctx, query) })
}

// call repeats f as long as it certainly had no effect and its replica has stopped.
func (m *Member) call(ctx context.Context, f func(*pbft.Replica) ([]byte, error)) ([]byte, error) {
	for {
		current := m.current.Load()
		if current.replica.Err() == nil { // otherwise Submit would call Admit on a closed instance
			result, err := f(current.replica)
			_, unknown := errors.AsType[*pbft.UnknownOutcomeError](err)
			if err == nil || unknown || current.replica.Err() == nil {
				return result, err
			}
		}
		if err := m.awaitRestart(ctx, current); err != nil {
			return nil, err
		}
	}
}

// awaitRestart waits until a stopped replica has been replaced, or returns why it will not be.
func (m *Member) awaitRestart(ctx context.Context, stopped *incarnation) error {
	err := stopped.replica.Err()
	if setup.Restarts(err) {
		select {
		case <-stopped.replica.Done():
			err = stopped.replica.Close() // it may find that the log is lost
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if !setup.Restarts(err) {
		return err // done stays open while the admin address waits for scrapes
	}
	select {
	case <-stopped.replaced:
		return nil
	case <-m.done:
		return cmp.Or(m.err, pbft.ErrClosed)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Done is closed when the member has stopped permanently and its application is closed. Close then returns the reason.
// After a fault, Submit and Read fail at once, but Done first waits for the last scrapes of /metrics, as [Run] does.
func (m *Member) Done() <-chan struct{} { return m.done }

// Close stops the member gracefully, and waits until Done is closed. Each call returns the error that had stopped the
// member before, such as pbft.ErrRemoved, or that closing has caused. Otherwise it returns nil, and Submit and Read
// then return pbft.ErrClosed.
func (m *Member) Close() error {
	m.stop()
	<-m.done
	return m.err
}

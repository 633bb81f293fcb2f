package virtual

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// Work is a closed loop that ends after a number of operations instead of a duration, so its cost includes no
// unfinished operations.
type Work struct {
	Clients     int
	Outstanding int // operations in flight per client
	Payload     int // size of an operation in bytes
	Operations  int // total for all clients; operations in flight at that point also complete
	Silent      int // number of backups that are down, chosen from those that would become primary last

	Idle time.Duration // idle time measured after the last operation; at least 100 ms, to include late votes
}

// Spent is the total resource use of all replicas.
type Spent struct {
	Operations      int // completed operations
	Turns           int // iterations of the protocol loops
	Frames, Letters int // messages between replicas, and between replicas and clients
	benchmarks.Counters
}

// workLimit is the time allowed for a Work. settleTime is the time allowed for the messages that follow it.
const (
	workLimit  = 10 * time.Minute
	settleTime = 100 * time.Millisecond
)

// ErrStuck means that a Work did not complete in time.
var ErrStuck = errors.New("virtual: the work did not complete in time")

// Spend runs a Work on a simulated cluster and returns what the replicas spent from the first operation until they are
// idle. Opening the sessions is not counted. The result depends only on the arguments.
func Spend(ctx context.Context, cfg Config, work Work) (*Spent, error) {
	load := benchmarks.Load{Clients: work.Clients, Outstanding: work.Outstanding, Payload: work.Payload, For: workLimit}
	w, err := newWorld(cfg, &load)
	if err != nil {
		return nil, err
	}
	for i := range work.Silent {
		if err := (system{w}).Kill(w.cfg.Replicas - 1 - i); err != nil {
			return nil, err
		}
	}
	if err := w.connect(ctx); err != nil {
		return nil, err
	}
	return w.spend(ctx, work.Operations, max(settleTime, work.Idle))
}

func (w *world) spend(ctx context.Context, operations int, idle time.Duration) (*Spent, error) {
	w.rest(settleTime)
	before := w.spent()
	w.origin = w.now
	w.closeLoop()
	enough := func() bool { return w.begun() >= operations || w.wrong != nil || ctx.Err() != nil }
	done := w.play(enough, workLimit)
	w.load.For = w.since(w.now) // from now on, a reply starts no new operation
	done = done && w.play(w.answered, workLimit)
	w.rest(idle)
	if err := errors.Join(w.wrong, ctx.Err()); err != nil {
		return nil, err
	}
	if !done {
		return nil, fmt.Errorf("%w: %d of %d operations were started", ErrStuck, w.begun(), operations)
	}
	after := w.spent()
	after.Counters = after.Minus(before.Counters)
	after.Operations -= before.Operations
	after.Turns -= before.Turns
	after.Frames -= before.Frames
	after.Letters -= before.Letters
	return &after, nil
}

// rest lets the replicas finish their remaining work.
func (w *world) rest(d time.Duration) { w.play(func() bool { return false }, d) }

// begun returns the number of operations started so far.
func (w *world) begun() (n int) {
	for _, c := range w.clients {
		n += c.begun
	}
	return n
}

func (w *world) spent() (s Spent) {
	s.Operations, s.Counters = w.begun(), system{w}.Counters()
	for _, r := range w.replicas {
		s.Turns += r.turns
		s.Frames += r.frames
		s.Letters += r.clientFrames
	}
	return s
}

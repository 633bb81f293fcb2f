package engine

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// barrier drives a reads.Barrier, by which this process reads linearizably (spec Q9). It has no goroutine. Whoever gives the
// machine an input also carries out its output.
type barrier struct {
	mu      sync.Mutex     // is locked before Engine.mu and the executor's lock
	machine *reads.Barrier // nil until the first read
	waits   []barrierWait  // oldest first
	timer   *time.Timer
	due     clock.Instant // of the timer, or zero
}

// barrierWait is shared by the callers of one round.
type barrierWait struct {
	round  uint64
	passed chan struct{}
}

// AwaitBarrier returns once this replica has executed every block that was decided before the call.
func (e *Engine) AwaitBarrier(ctx context.Context) error {
	b := &e.barrier
	b.mu.Lock()
	if b.machine == nil {
		b.machine = reads.NewBarrier(e.Key.Public(), e.Epochs().Members(), rand.Uint64()>>2)
		b.timer = time.AfterFunc(time.Hour, e.onBarrierTimer)
		context.AfterFunc(e.Context(), func() { b.timer.Stop() })
	}
	w := b.join()
	e.stepBarrierAndUnlock()
	select {
	case <-w.passed:
		return nil
	case <-ctx.Done():
	case <-e.Done():
	}
	e.updateBarrier(func(m *reads.Barrier) { m.Leave(w.round) })
	return cmp.Or(ctx.Err(), e.Err())
}

// join adds a caller to the next round. Only the round before that can still have callers.
func (b *barrier) join() barrierWait {
	round := b.machine.Join()
	if n := len(b.waits); n == 0 || b.waits[n-1].round != round {
		b.waits = append(b.waits[max(n-1, 0):], barrierWait{round, make(chan struct{})})
	}
	return b.waits[len(b.waits)-1]
}

// updateBarrier gives the machine an input, unless this process has never read. f may be nil.
func (e *Engine) updateBarrier(f func(*reads.Barrier)) {
	b := &e.barrier
	b.mu.Lock()
	if b.machine == nil {
		b.mu.Unlock()
		return
	}
	if f != nil {
		f(b.machine)
	}
	e.stepBarrierAndUnlock()
}

func (e *Engine) onBarrierTimer() {
	e.updateBarrier(func(*reads.Barrier) { e.barrier.due = clock.Instant{} })
}

// stepBarrierAndUnlock carries out the machine's output. The timer is set only if it would fire too late, which is rare while
// rounds are quick.
func (e *Engine) stepBarrierAndUnlock() {
	b := &e.barrier
	members := e.Epochs().Members()
	b.machine.SetMembers(members)
	out := b.machine.Output(e.Clock.Now(), reads.Standing{
		Point: e.publishedPoint(), Executed: e.Exec.Executed(),
		Reached: e.Exec.HasReached(members.Epoch()), MayOrder: e.executedLevel.Load() >= message.ReadLevel,
	})
	for len(b.waits) > 0 && b.waits[0].round <= out.Passed {
		close(b.waits[0].passed)
		b.waits = b.waits[1:]
	}
	earlier := !out.Next.IsZero() && (b.due.IsZero() || out.Next.Before(b.due))
	if earlier && e.Err() == nil {
		b.due = out.Next
		b.timer.Reset(e.Until(out.Next))
	}
	b.mu.Unlock()
	for _, member := range out.Ask {
		e.Peers.Tell(member, &message.FetchPoint{ID: out.Round})
	}
	if out.Order {
		go e.orderForBarrier(out.Round)
	}
}

// orderForBarrier orders the request of a round. A panic of the signer stops the replica.
func (e *Engine) orderForBarrier(round uint64) {
	var failed error
	order := func() error {
		failed = e.Local.OrderNothing(e.Context())
		return nil
	}
	life.Guard("sender", order, func(err error) {
		if err != nil {
			e.Stop(err)
		}
	})
	if e.Err() == nil {
		e.updateBarrier(func(m *reads.Barrier) { m.Ordered(round, failed == nil, e.Clock.Now()) })
	}
}

func (e *Engine) publishedPoint() reads.Point {
	e.mu.Lock()
	defer e.mu.Unlock()
	return reads.Point(e.published.readPoint)
}

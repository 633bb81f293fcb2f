package chaos

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/verdict"
)

// Workers is the greatest number of operations in flight.
const Workers = 64

// Load is the clients of a run. Only Do is required.
type Load struct {
	// Do submits one operation and waits for its outcome. Each worker, numbered from 0, calls it in a loop. An error
	// ends the run, unless it wraps ErrFailed.
	Do func(ctx context.Context, worker int) error
	// Check is called whenever no operation is in flight and the members have the same state. An error ends the run.
	Check func(ctx context.Context, members []int) error
	// Recovered is called under load at the end of each round. An error ends the run.
	Recovered func(ctx context.Context, members []int) error
	// Replace stands in for harness.Cluster.Replace if the application decides the voting power.
	Replace func(ctx context.Context, old int) (spare int, err error)
	Close   func()
	// Unchecked says what neither the load nor the verdict checks.
	Unchecked []string
}

// OpenLoad returns the load for a cluster whose replicas are ready.
type OpenLoad func(context.Context, *harness.Cluster, *verdict.Judge) (Load, error)

// ErrFailed marks an operation that was not acknowledged, which is no violation.
var ErrFailed = errors.New("operation failed")

// Next returns the next operation or query. It is called concurrently.
type Next func(context.Context) ([]byte, error)

// Operations returns a load of signed operations, whose outcomes go to the verdict. Unless queries is nil, a quarter of
// the workers send a query after each operation.
func Operations(ops, queries Next) OpenLoad {
	const count = 16 // enough clients for them to choose repliers (spec H2)
	return func(_ context.Context, cluster *harness.Cluster, judge *verdict.Judge) (Load, error) {
		var callers []caller
		l := Load{Close: func() {
			for _, c := range callers {
				_ = c.Close() // the verdict is in
			}
		}}
		for range count {
			c, err := dial(cluster.Genesis(), judge)
			if err != nil {
				l.Close()
				return Load{}, err
			}
			callers = append(callers, c)
		}
		l.Do = func(ctx context.Context, worker int) error {
			c := callers[worker%count]
			if err := send(ctx, ops, c.do); err != nil || queries == nil || worker%4 != 0 {
				return err
			}
			return send(ctx, queries, c.Read)
		}
		if queries != nil {
			l.Unchecked = []string{"the answers to queries, beyond the agreement of a quorum that the client requires"}
		}
		return l, nil
	}
}

type caller struct {
	*client.Client
	told func(op, result []byte, err error)
}

func dial(genesis string, judge *verdict.Judge) (caller, error) {
	key, err := crypto.Generate(rand.Reader)
	if err != nil {
		return caller{}, err
	}
	// Quick retransmissions keep the pause after a fault short.
	c, err := twothirds.Dial(genesis, client.Config{Key: key, RetryMax: 500 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)})
	return caller{c, judge.Client(key.Public())}, err
}

func (c caller) do(ctx context.Context, op []byte) ([]byte, error) {
	result, err := c.Do(ctx, op)
	c.told(op, result, err)
	return result, err
}

func send(ctx context.Context, next Next, call func(context.Context, []byte) ([]byte, error)) error {
	data, err := next(ctx)
	if err != nil {
		return fmt.Errorf("read the load: %w", err)
	}
	if _, err := call(ctx, data); err != nil {
		return fmt.Errorf("%w: %w", ErrFailed, err)
	}
	return nil
}

// pacer runs the workers of a load.
type pacer struct {
	paused  atomic.Bool
	busy    atomic.Int64 // workers that may have an operation in flight
	running sync.WaitGroup
}

// start has the workers call do in turns, at most rate times per second in all, until ctx ends.
func (p *pacer) start(ctx context.Context, rate int, do func(worker int)) {
	step, began := time.Second/time.Duration(rate), time.Now()
	period := Workers * step
	for worker := range Workers {
		p.running.Go(func() {
			for sleep(ctx, period-(time.Since(began)+time.Duration(worker)*step)%period) == nil {
				if p.paused.Load() {
					continue
				}
				p.busy.Add(1)
				if !p.paused.Load() { // the pause may have begun, and seen no busy worker, meanwhile
					do(worker)
				}
				p.busy.Add(-1)
			}
		})
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}

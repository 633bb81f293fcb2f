package benchmarks

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/keyed"
)

// generator runs the clients of one measurement.
type generator struct {
	load    *Load
	rec     *recorder
	order   *order
	mix     *mix // nil without reads
	supply  supply
	callers []Caller
	calls   context.Context         // context of the operations: it ends after the drain, later than the sending
	number  atomic.Uint64           // number of operations created
	late    *hdrhistogram.Histogram // how late the open loop sends
	woke    time.Duration           // when the open loop last woke up
}

// dialsMax limits the clients that connect at the same time, because systems protect themselves against many new
// connections.
const dialsMax = 64

// connect creates the clients and has each do one operation, so that the measured latencies do not include handshakes.
func (g *generator) connect(ctx context.Context, s System) error {
	g.callers = make([]Caller, g.load.Clients)
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex
		errs []error
		next atomic.Int64
	)
	for range min(dialsMax, g.load.Clients) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(g.callers); i = int(next.Add(1)) - 1 {
				c, err := g.dial(ctx, s, i)
				if err == nil {
					g.callers[i] = c
					err = g.first(ctx, c)
				}
				if err != nil {
					mu.Lock()
					errs = append(errs, fmt.Errorf("client %d: %w", i, err))
					mu.Unlock()
					return
				}
				g.rec.acknowledged.Add(1)
			}
		})
	}
	wg.Wait()
	if len(errs) == 0 && g.keyed() {
		return g.fill(ctx)
	}
	return errors.Join(errs...)
}

// firstLimit is the time allowed for the first operation of a client.
const firstLimit = time.Minute

func (g *generator) first(ctx context.Context, c Caller) error {
	ctx, cancel := context.WithTimeout(ctx, firstLimit)
	defer cancel()
	ops := [][]byte{nil}
	if !g.operations(ctx, ops) {
		return fmt.Errorf("wait for an operation to send: %w", context.Cause(ctx))
	}
	return g.do(ctx, c, ops[0])
}

func (g *generator) close() {
	var wg sync.WaitGroup
	for _, c := range g.callers {
		if c != nil {
			wg.Go(func() { _ = c.Close() })
		}
	}
	wg.Wait()
}

// operation fills buf, or a new buffer if buf is nil, with a write.
func (g *generator) operation(buf []byte) []byte {
	if buf == nil {
		buf = make([]byte, g.load.Payload)
	}
	g.unique(buf)
	if g.mix != nil {
		keyed.Mark(buf, keyed.Write, g.anyKey())
	}
	return buf
}

// unique makes an operation of 16 bytes or more differ from all others, because a system could treat equal ones as
// duplicates and save work.
func (g *generator) unique(buf []byte) []byte {
	if len(buf) >= 16 {
		binary.BigEndian.PutUint64(buf, g.number.Add(1))
		copy(buf[8:], "bench op")
	}
	return buf
}

// do submits an operation. If the client returns its position in the total order, do checks it.
func (g *generator) do(ctx context.Context, c Caller, op []byte) error {
	submitted := &g.rec.submitted
	submitted.Add(1)
	o, ok := c.(Ordered)
	if !ok || g.load.Operation != nil {
		return c.Do(ctx, op)
	}
	before := g.order.sent()
	position, err := o.DoOrdered(ctx, op)
	if err == nil {
		g.order.acknowledged(before, submitted.Load(), position)
		g.wrote(op, position)
	}
	return err
}

// wrote tells the check of reads about an acknowledged write.
func (g *generator) wrote(op []byte, position uint64) {
	if g.mix != nil {
		g.mix.registers.wrote(op, position)
	}
}

// done records n writes that were due at meant and returned at at.
func (g *generator) done(worker int, meant, at time.Duration, n int) {
	g.rec.done(worker, meant, at, n)
	if g.mix != nil {
		g.mix.writes.done(worker, meant, at, n)
	}
}

// call does one operation that was due at meant. It returns the buffer if it may be reused.
func (g *generator) call(worker int, c Caller, meant time.Duration, buf []byte) []byte {
	if g.reads() {
		g.read(worker, c, meant, 1)
		return buf
	}
	ops := [][]byte{buf}
	if !g.operations(g.calls, ops) {
		return nil
	}
	buf, meant = ops[0], g.due(meant)
	err := g.do(g.calls, c, buf)
	at := g.rec.now()
	if err != nil && g.calls.Err() != nil {
		g.rec.abandoned(worker, meant, at)
		if g.mix != nil {
			g.mix.writes.abandoned(worker, meant, at)
		}
		return nil
	}
	if err != nil {
		g.rec.fail(err)
		return nil // the outcome is unknown, so the system may still read buf
	}
	g.done(worker, meant, at, 1)
	return buf
}

// closed keeps the load's number of operations outstanding until ctx ends.
func (g *generator) closed(ctx context.Context) {
	var wg sync.WaitGroup
	for i, c := range g.callers {
		if g.batchMax() > 1 {
			for _, size := range g.load.batches() {
				wg.Go(func() { g.batches(ctx, i, c.(Batching), make([][]byte, size)) })
			}
			continue
		}
		for range g.load.Outstanding {
			wg.Go(func() {
				var buf []byte
				for ctx.Err() == nil {
					buf = g.call(i, c, g.rec.now(), buf)
				}
			})
		}
	}
	wg.Wait()
}

// batchMax returns the highest number of operations in a batch.
func (g *generator) batchMax() int {
	if _, ok := g.callers[0].(Batching); !ok || g.load.Rate > 0 {
		return 1
	}
	return slices.Max(g.load.batches())
}

// batches submits one batch after the other until ctx ends. Each operation gets the latency of its batch.
func (g *generator) batches(ctx context.Context, worker int, c Batching, ops [][]byte) {
	for ctx.Err() == nil {
		meant := g.rec.now()
		if g.reads() {
			g.read(worker, c, meant, len(ops))
			continue
		}
		if !g.operations(g.calls, ops) {
			return
		}
		meant = g.due(meant)
		g.rec.submitted.Add(uint64(len(ops)))
		before := g.order.sent()
		positions, errs := c.DoAll(g.calls, ops)
		at, done := g.rec.now(), len(ops)
		if g.load.Operation != nil {
			positions = nil
		}
		g.order.acknowledged(before, g.rec.submitted.Load(), positions...)
		for i, err := range errs {
			if err == nil {
				continue
			}
			ops[i] = nil // the outcome is unknown, so the system may still read it
			done--
			if g.calls.Err() == nil {
				g.rec.fail(err)
			} else {
				g.rec.abandoned(worker, meant, at)
			}
		}
		for i := 0; g.mix != nil && len(positions) > 0; i++ {
			if ops[i] != nil {
				g.wrote(ops[i], positions[0])
				positions = positions[1:]
			}
		}
		g.done(worker, meant, at, done)
	}
}

// arrival is an operation of the open loop.
type arrival struct {
	index int
	meant time.Duration
}

// openLoop sends at the scheduled times until the schedule or ctx ends. It sends late operations at once; their latency
// counts from the scheduled time.
func (g *generator) openLoop(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	work := make(chan arrival)
	defer close(work)
	workers, index := 0, 0
	for meant := range g.load.arrivals() {
		if !g.await(ctx, meant) {
			return
		}
		record(g.late, g.rec.now()-meant, 1)
		a := arrival{index, meant}
		index++
		select {
		case work <- a: // a worker is idle
			continue
		default:
		}
		if workers < g.load.Clients*g.load.Outstanding {
			workers++
			wg.Go(func() { g.worker(a, work) })
			continue
		}
		select {
		case work <- a:
		case <-ctx.Done():
			return
		}
	}
}

func (g *generator) worker(a arrival, work <-chan arrival) {
	var buf []byte
	for ok := true; ok; a, ok = <-work {
		i := a.index % len(g.callers)
		buf = g.call(i, g.callers[i], a.meant, buf)
	}
}

// preciseSleep is a precise sleep. Tests replace it.
var preciseSleep = nap

// coarse is how late a timer of the Go runtime may be. quantum is the least time between two wake-ups of the open loop,
// which then sends everything that is due: a wake-up costs tens of microseconds of CPU that the system could use. The
// delay counts as latency.
const (
	timerSlack = 2 * time.Millisecond
	quantum    = 500 * time.Microsecond
)

// await waits until at, or until the quantum is over. It returns false if ctx ends first.
func (g *generator) await(ctx context.Context, at time.Duration) bool {
	now := g.rec.now()
	if at <= now {
		return ctx.Err() == nil
	}
	at = max(at, g.woke+quantum)
	if !sleep(ctx, at-now-timerSlack) {
		return false
	}
	for d := at - g.rec.now(); d > 0; d = at - g.rec.now() {
		preciseSleep(d)
	}
	g.woke = g.rec.now()
	return true
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

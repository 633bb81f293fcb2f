package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/keyed"
)

// readable is a System that supports loads with reads. Its application executes the operations of package keyed.
type readable interface {
	// DialReader is like Dial, and returns a reader. If ordered is set, the reader submits its reads as operations.
	// These take no position, and do not count for Check.
	DialReader(ctx context.Context, i int, ordered bool) (Caller, error)
}

// reader is a client of a load with reads. Unless the load supplies its queries, it must also be Ordered.
type reader interface {
	// Read returns the value that a query asks for. It is linearizable.
	Read(ctx context.Context, query []byte) ([]byte, error)
}

// batchReader is what a reader must be if it is Batching.
type batchReader interface {
	// ReadAll is like concurrent calls of Read. errs is nil if none failed.
	ReadAll(ctx context.Context, queries [][]byte) (values [][]byte, errs []error)
}

// mix is the part of the generator that only loads with reads have.
type mix struct {
	reads, writes *recorder  // each records a part of what the generator's recorder does
	registers     *registers // nil for supplied queries
}

func newMix(l *Load) *mix {
	if l.Reads == 0 {
		return nil
	}
	m := &mix{reads: newRecorder(l), writes: newRecorder(l)}
	if l.Operation == nil {
		m.registers = newRegisters(l.keys(), l.Payload)
	}
	return m
}

// dial creates client i.
func (g *generator) dial(ctx context.Context, s System, i int) (Caller, error) {
	if g.mix == nil {
		return s.Dial(ctx, i)
	}
	return s.(readable).DialReader(ctx, i, g.load.OrderedReads)
}

// fillers is the number of writes in flight while the keys get their first values.
const fillers = 64

// fill writes each key once, so that every read returns a value of the payload's size.
func (g *generator) fill(ctx context.Context) error {
	var wg sync.WaitGroup
	errs := make([]error, fillers)
	for i := range fillers {
		wg.Go(func() {
			for key := i; key < g.load.keys() && errs[i] == nil; key += fillers {
				op := g.operation(nil)
				keyed.Mark(op, keyed.Write, uint32(key))
				if errs[i] = g.do(ctx, g.callers[i%len(g.callers)], op); errs[i] == nil {
					g.rec.acknowledged.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("write the keys: %w", err)
	}
	return nil
}

// reads decides whether the next operation, or the next batch, reads.
func (g *generator) reads() bool { return g.mix != nil && rand.Float64() < g.load.Reads }

// keyed reports whether the generator makes up the reads, and can therefore check their answers.
func (g *generator) keyed() bool { return g.mix != nil && g.load.Operation == nil }

// anyKey returns a random key.
func (g *generator) anyKey() uint32 { return rand.Uint32N(uint32(g.load.keys())) }

// read does n reads together that were due at meant, and checks their answers.
func (g *generator) read(worker int, c Caller, meant time.Duration, n int) {
	queries, before, all := make([][]byte, n), make([]uint64, n), make([]byte, n*keyed.HeadSize)
	if !g.keyed() && !g.supply.take(g.calls, g.load.Query, queries) {
		return
	}
	meant = g.due(meant)
	for i := 0; i < n && g.keyed(); i++ {
		queries[i] = g.unique(all[i*keyed.HeadSize:][:keyed.HeadSize])
		keyed.Mark(queries[i], keyed.Read, g.anyKey())
		before[i] = g.mix.registers.sent(queries[i])
	}
	g.mix.reads.submitted.Add(uint64(n))
	values, errs := readAll(g.calls, c, queries)
	at, done := g.rec.now(), 0
	for i := range queries {
		switch {
		case errs == nil || errs[i] == nil:
			done++
			if g.keyed() {
				g.order.observed(g.mix.registers.read(queries[i], values[i], before[i], g.rec.submitted.Load()))
			}
		case g.calls.Err() == nil:
			g.rec.fail(errs[i])
		default:
			g.rec.abandoned(worker, meant, at)
			g.mix.reads.abandoned(worker, meant, at)
		}
	}
	g.rec.done(worker, meant, at, done)
	g.mix.reads.done(worker, meant, at, done)
}

func readAll(ctx context.Context, c Caller, queries [][]byte) ([][]byte, []error) {
	if len(queries) > 1 {
		return c.(batchReader).ReadAll(ctx, queries)
	}
	value, err := c.(reader).Read(ctx, queries[0])
	if err != nil {
		return nil, []error{err}
	}
	return [][]byte{value}, nil
}

// Part holds the figures of either the reads or the writes of a measurement.
type Part struct {
	Done    int64   `json:"done"`
	PerSec  float64 `json:"per_s"`
	Latency Latency `json:"latency"`
}

func newPart(rec *recorder, done uint64, window time.Duration) *Part {
	return &Part{Done: int64(done), PerSec: float64(done) / max(window, 1).Seconds(), Latency: summarise(rec.latencies())}
}

// addReads adds the figures of a load with reads to a result.
func (r *run) addReads(res *Result) {
	m := r.gen.mix
	res.Submitted += m.reads.submitted.Load()
	res.Reads = newPart(m.reads, r.after.reads-r.before.reads, res.Window)
	res.Writes = newPart(m.writes, r.after.writes-r.before.writes, res.Window)
	res.ReadsOrdered = min(1, float64(res.Cost.System.OrderedReads)/float64(max(res.Reads.Done, 1)))
}

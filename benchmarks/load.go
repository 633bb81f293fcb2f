package benchmarks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/keyed"
)

// Limits of a Load. A payload above PayloadMax exceeds what twothirds accepts by default.
const (
	ClientsMax = 4096
	PayloadMax = 64 << 10
)

// Limits that prevent a mistyped number from using up all memory.
const (
	outstandingMax = 1 << 20
	rateMax        = 10_000_000
	keysMax        = 1 << 20
)

// BatchDefault is the number of operations of up to about 250 bytes that a twothirds client sends in one request.
const BatchDefault = 250

// KeysDefault is the number of keys in a load with reads.
const KeysDefault = 1000

// Load describes what the generator sends to a system.
type Load struct {
	Clients     int `json:"clients"`     // clients, each with its own key and connections; 1 to ClientsMax
	Outstanding int `json:"outstanding"` // outstanding operations per client; in an open loop, further ones wait, and their latency includes that
	Payload     int `json:"payload"`     // size of an operation in bytes, 0 to PayloadMax

	// Operation, if set, supplies the operations, for an application other than the built-in one. Query then supplies
	// the queries of a load with reads. Payload and Keys do not apply, and linearizability is not checked. The
	// functions are called one at a time, and must not change a slice that they have returned. An error ends the run.
	Operation func(context.Context) ([]byte, error) `json:"-"`
	Query     func(context.Context) ([]byte, error) `json:"-"`

	// Batch is the highest number of operations that a client of a closed loop submits together, if it is Batching. New
	// operations follow when all of a batch have returned. 1 submits each operation from its own goroutine; 0 means
	// BatchDefault.
	Batch int `json:"batch,omitempty"`

	// Reads is the share of operations that are linearizable reads, from 0 to 1. Unless it is 0, each operation reads
	// or writes a random key whose value has Payload bytes, at least 16. A batch has either only reads or only writes.
	// Only this project's real-time systems support reads.
	Reads float64 `json:"reads,omitempty"`
	// Keys is the number of keys in a load with reads; 0 means KeysDefault. With 1, every write changes what is read.
	Keys int `json:"keys,omitempty"`
	// OrderedReads submits the reads as ordinary operations, which are ordered and logged.
	OrderedReads bool `json:"ordered_reads,omitempty"`

	// Rate is the mean number of operations per second in an open loop, over all clients. 0 means a closed loop.
	Rate float64 `json:"rate"`
	// Seed determines the arrival times of the open loop.
	Seed uint64 `json:"seed"`

	// Warm is the time before the measurement, For its length. After it, outstanding operations may complete for Drain;
	// the default is 10 s.
	Warm  time.Duration `json:"warm_ns"`
	For   time.Duration `json:"for_ns"`
	Drain time.Duration `json:"drain_ns"`

	// Fault is the name of a schedule (see FaultNames), or "".
	Fault string `json:"fault,omitempty"`
	// FaultAt is the time from the start of the measurement to the fault. FaultFor is its length, unless it is one that
	// never ends. Each defaults to a third of For.
	FaultAt  time.Duration `json:"fault_at_ns,omitempty"`
	FaultFor time.Duration `json:"fault_for_ns,omitempty"`

	// Progress, if set, is called after each interval.
	Progress func(Interval) `json:"-"`
}

// ErrLoad is wrapped by every error about a Load.
var ErrLoad = errors.New("benchmarks: invalid load")

// Validate returns an error for the first invalid field.
func (l *Load) Validate() error {
	switch {
	case l.Clients < 1 || l.Clients > ClientsMax:
		return fmt.Errorf("%w: %d clients; want 1 to %d", ErrLoad, l.Clients, ClientsMax)
	case l.Outstanding < 1 || l.Outstanding > outstandingMax:
		return fmt.Errorf("%w: %d operations outstanding; want 1 to %d", ErrLoad, l.Outstanding, outstandingMax)
	case l.Batch < 0:
		return fmt.Errorf("%w: batch size %d; it must not be negative", ErrLoad, l.Batch)
	case l.Payload < 0 || l.Payload > PayloadMax:
		return fmt.Errorf("%w: payload of %d bytes; want 0 to %d", ErrLoad, l.Payload, PayloadMax)
	case math.IsNaN(l.Rate) || l.Rate < 0 || l.Rate > rateMax:
		return fmt.Errorf("%w: rate %v; want 0 to %d", ErrLoad, l.Rate, rateMax)
	case l.Warm < 0 || l.For <= 0 || l.Drain < 0:
		return fmt.Errorf("%w: warm %v, for %v, drain %v; for must be positive, and the others must not be negative", ErrLoad, l.Warm, l.For, l.Drain)
	}
	return cmp.Or(l.validateFault(), l.validateReads())
}

func (l *Load) validateFault() error {
	f := findFault(l.Fault)
	begin, end := l.faultTimes()
	switch {
	case l.Fault == "" && (l.FaultAt != 0 || l.FaultFor != 0):
		return fmt.Errorf("%w: the times of a fault are set, but no fault is named", ErrLoad)
	case l.Fault == "":
		return nil
	case f == nil:
		return fmt.Errorf("%w: unknown fault %q; want one of %v", ErrLoad, l.Fault, FaultNames())
	case l.FaultFor != 0 && !f.ends():
		return fmt.Errorf("%w: the length of fault %s cannot be set", ErrLoad, l.Fault)
	case l.FaultAt < 0 || l.FaultFor < 0 || max(l.FaultAt, l.FaultFor) >= l.For || f.ends() && end > l.total():
		return fmt.Errorf("%w: a fault at %v for %v does not lie within the measurement of %v", ErrLoad, begin-l.Warm, end-begin, l.For)
	case f.how == burst && l.Rate == 0:
		return fmt.Errorf("%w: a burst needs an open loop; set a rate", ErrLoad)
	}
	return nil
}

// faultTimes returns when the fault begins and ends, after the start of the warm-up.
func (l *Load) faultTimes() (begin, end time.Duration) {
	begin = l.Warm + cmp.Or(l.FaultAt, l.For/3)
	return begin, begin + cmp.Or(l.FaultFor, l.For/3)
}

func (l *Load) validateReads() error {
	switch {
	case math.IsNaN(l.Reads) || l.Reads < 0 || l.Reads > 1:
		return fmt.Errorf("%w: read share %v; want 0 to 1", ErrLoad, l.Reads)
	case l.Keys < 0 || l.Keys > keysMax:
		return fmt.Errorf("%w: %d keys; want 1 to %d", ErrLoad, l.Keys, keysMax)
	case l.Reads == 0 && (l.Keys != 0 || l.OrderedReads):
		return fmt.Errorf("%w: keys and ordered reads need a read share above 0", ErrLoad)
	case l.Operation == nil && l.Query != nil, l.Operation != nil && l.Query == nil && l.Reads > 0:
		return fmt.Errorf("%w: reads of your own application need both operations and queries", ErrLoad)
	case l.Operation == nil && l.Reads > 0 && l.Payload < keyed.HeadSize:
		return fmt.Errorf("%w: payload of %d bytes; with reads, want at least %d", ErrLoad, l.Payload, keyed.HeadSize)
	}
	return nil
}

func (l *Load) keys() int { return cmp.Or(l.Keys, KeysDefault) }

// ReadsName describes the reads as part of a benchmark's name, such as "/reads=0.9/keys=1000". It is "" without reads.
func (l *Load) ReadsName() string {
	if l.Reads == 0 {
		return ""
	}
	name := fmt.Sprintf("/reads=%g", l.Reads)
	if l.Payload > 0 { // supplied operations have no keys
		name += fmt.Sprintf("/keys=%d", l.keys())
	}
	if l.OrderedReads {
		name += "/ordered-reads=true"
	}
	return name
}

// total returns the time during which operations are sent.
func (l *Load) total() time.Duration { return l.Warm + l.For }

// batches returns the batch size of each goroutine of a client: as few batches as possible, of nearly equal size.
func (l *Load) batches() []int {
	most := cmp.Or(l.Batch, BatchDefault)
	sizes := make([]int, (l.Outstanding+most-1)/most)
	for i := range sizes {
		sizes[i] = (l.Outstanding + i) / len(sizes)
	}
	return sizes
}

func (l *Load) drain() time.Duration {
	if l.Drain == 0 {
		return 10 * time.Second
	}
	return l.Drain
}

// burstFactor is how many times higher the rate is during a burst.
const burstFactor = 10

// arrivals yields the scheduled times of the load's open loop. A burst compresses a longer schedule.
func (l *Load) arrivals() iter.Seq[time.Duration] {
	if f := findFault(l.Fault); f == nil || f.how != burst {
		return Arrivals(l.Seed, l.Rate, l.total())
	}
	begin, end := l.faultTimes()
	return func(yield func(time.Duration) bool) {
		for at := range Arrivals(l.Seed, l.Rate, l.total()+(burstFactor-1)*(end-begin)) {
			compressed := min(max(at-begin, 0), burstFactor*(end-begin))
			if !yield(at - compressed + compressed/burstFactor) {
				return
			}
		}
	}
}

// Arrivals yields the scheduled times of an open loop, from its start: those of a Poisson process with rate arrivals
// per second. They depend only on the arguments and not on the system.
func Arrivals(seed uint64, rate float64, total time.Duration) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) {
		rng := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // not security-sensitive
		for at := 0.0; ; {
			at += rng.ExpFloat64() / rate
			d := time.Duration(at * float64(time.Second))
			if d >= total || !yield(d) {
				return
			}
		}
	}
}

package benchmarks

import (
	"context"
	"errors"
	"time"
)

// Caller is one client of a system. As many goroutines call Do concurrently as the load has operations outstanding per
// client.
type Caller interface {
	// Do submits one operation and returns once the system has acknowledged it by its own criterion (twothirds: f+1
	// matching replies). After an error the outcome is unknown or negative. Do may use op until it returns. Operations
	// of 16 bytes or more are all different.
	Do(ctx context.Context, op []byte) error
	// Close closes the client's links.
	Close() error
}

// Ordered is a Caller that returns the position of each operation in the system's total order. Run checks these
// positions.
type Ordered interface {
	Caller
	// DoOrdered is like Do, and returns the position of op: 1 for the first operation that the system has executed
	// since its start, and so on. It returns 0 if the reply belongs to another operation.
	DoOrdered(ctx context.Context, op []byte) (position uint64, err error)
}

// Batching is a Caller that accepts batches, so that one goroutine can have many operations outstanding. Closed loops
// use it, and the result says so.
type Batching interface {
	Caller
	// DoAll is like concurrent calls of Do for all ops, and returns when all have completed. errs is nil if none
	// failed; otherwise errs[i] is the error of ops[i]. positions holds the positions of the successful operations in
	// their order, as returned by DoOrdered, or is nil if the system has none.
	DoAll(ctx context.Context, ops [][]byte) (positions []uint64, errs []error)
}

// ErrBehind means that some replicas had not caught up by the end of System.Check, although no replicas disagreed and
// no acknowledged operation was lost. It is not a safety violation.
var ErrBehind = errors.New("some replicas did not catch up")

// ClassName describes a class in words. It returns an unknown class unchanged.
func ClassName(class string) string {
	switch class {
	case "A":
		return "multi-process"
	case "B":
		return "single-process"
	case "C":
		return "simulated"
	}
	return class
}

// System is a system to measure.
type System interface {
	// Name is a word without spaces, such as "twothirds". It becomes part of a benchmark's name.
	Name() string
	// Class is "A" (multi-process), "B" (single-process, shared with the generator) or "C" (simulated).
	Class() string
	// About describes what is encrypted, synced and signed, and the relevant settings, one per line.
	About() []string
	// Dial creates client i. Clients with different i have different identities. Dial may be called again with the same
	// i.
	Dial(ctx context.Context, i int) (Caller, error)
	// Check is called after the last Do has returned. It waits until the running replicas have executed all
	// acknowledged operations. It returns an error if they disagree about what was executed, or if they executed fewer
	// operations than were acknowledged or more than were submitted. If some replicas are merely behind when ctx ends,
	// the error wraps ErrBehind.
	Check(ctx context.Context, acknowledged, submitted uint64) error
	// Close stops the system and releases its resources.
	Close() error
}

// Faulty is a System whose replicas, numbered from 0, can be made to fail. Its methods may be called during the load,
// by one goroutine at a time.
type Faulty interface {
	// Replicas returns the number of replicas.
	Replicas() int
	// Tolerates returns f, the number of replicas that may fail at the same time.
	Tolerates() int
	// Primary returns the current primary, as the other replicas see it.
	Primary() int
	// View returns a number that increases by one with each change of the primary.
	View() uint64
	// Kill crashes a replica. Start starts it again from its log.
	Kill(i int) error
	Start(i int) error
	// Pause suspends a replica, and Resume continues it. They return errors.ErrUnsupported if all replicas share one
	// process.
	Pause(i int) error
	Resume(i int) error
}

// Failing is a Faulty that supports further failures.
type Failing interface {
	Faulty
	// Fail makes the running replica i fail in some way until Heal. It returns an error that wraps
	// errors.ErrUnsupported if the system cannot do that. A replica has one failure at a time.
	Fail(i int, how Failure) error
	// Heal ends the failure that Fail began, if any.
	Heal(i int) error
}

// Forgetting is a Faulty whose replicas can lose their disks.
type Forgetting interface {
	Faulty
	// Forget restarts a killed replica with an empty disk.
	Forget(i int) error
	// AtTip reports whether a running replica has caught up to where the others were at the time of the call.
	AtTip(i int) (bool, error)
}

// Replacing is a Faulty whose members can change.
type Replacing interface {
	Faulty
	// CanReplace returns why the configuration does not support Replace, or nil.
	CanReplace() error
	// Replace replaces a running replica by a new one with an empty disk, and returns once the old one has left.
	Replace(i int) error
}

// launching is a System that Run starts once it has accepted the load.
type launching interface {
	// Launch starts the replicas, unless it cannot produce the failure, which is "" if no replica is to fail.
	Launch(ctx context.Context, how Failure) error
}

// limited is a Faulty that knows which failures it cannot produce.
type limited interface {
	// CanFail returns why a replica cannot fail in this way, and recover afterwards if recovers is set, or nil.
	CanFail(how Failure, recovers bool) error
}

// witnessing is a Failing that sees what its failures do.
type witnessing interface {
	// TookEffect reports whether the failures of Fail have changed anything, such as a message or a sync.
	TookEffect() (bool, error)
}

// restarting is a Faulty whose replicas can shut down gracefully.
type restarting interface {
	// Restart shuts a replica down, starts it again, and waits until all replicas are ready.
	Restart(i int) error
}

// partlyChecked is a System whose Check may leave something out.
type partlyChecked interface {
	// Unchecked returns Result.Unchecked. It is called after Check.
	Unchecked() string
}

// refusing is a System whose application may refuse operations.
type refusing interface {
	// Work returns Result.Work. It is called after Check.
	Work() *Work
}

// Counted is a System that counts its use of resources.
type Counted interface {
	// Counters returns the sums over all replicas and clients since the start.
	Counters() Counters
}

// Counters are sums over a system's replicas or clients. Unsupported ones are 0, and Result.Unknown lists them. The
// difference of two Counters is the cost of the time between them.
type Counters struct {
	CPU         time.Duration `json:"cpu_ns"`       // user and system time of the replicas' processes; 0 if they share the generator's
	WireBytes   uint64        `json:"wire_bytes"`   // between replicas, each byte counted once, before encryption
	ClientBytes uint64        `json:"client_bytes"` // from and to connected clients, before encryption
	Signed      uint64        `json:"signed"`       // signatures made by replicas
	Verified    uint64        `json:"verified"`     // signatures checked by replicas
	Syncs       uint64        `json:"syncs"`        // syncs of logs to disk
	LogBytes    uint64        `json:"log_bytes"`    // written to logs
	Blocks      uint64        `json:"blocks"`       // executed blocks or batches, summed over all replicas
	Executed    uint64        `json:"executed"`     // executed operations, summed over all replicas
	Mallocs     uint64        `json:"mallocs"`      // objects allocated in the replicas' processes
	Sent        uint64        `json:"sent"`         // requests that clients sent, each with one operation or several
	Repeated    uint64        `json:"repeated"`     // times that clients sent one of those again

	OrderedReads uint64 `json:"ordered_reads,omitempty"` // reads that were ordered like writes
}

// Plus returns the sum of each counter.
func (c Counters) Plus(b Counters) Counters {
	return Counters{
		CPU: c.CPU + b.CPU, WireBytes: c.WireBytes + b.WireBytes, ClientBytes: c.ClientBytes + b.ClientBytes,
		Signed: c.Signed + b.Signed, Verified: c.Verified + b.Verified,
		Syncs: c.Syncs + b.Syncs, LogBytes: c.LogBytes + b.LogBytes, Blocks: c.Blocks + b.Blocks, Executed: c.Executed + b.Executed,
		Mallocs: c.Mallocs + b.Mallocs, Sent: c.Sent + b.Sent, Repeated: c.Repeated + b.Repeated, OrderedReads: c.OrderedReads + b.OrderedReads,
	}
}

// Minus returns the difference of each counter, or 0 for one that is lower than in b.
func (c Counters) Minus(b Counters) Counters {
	return Counters{
		CPU: less(c.CPU, b.CPU), WireBytes: less(c.WireBytes, b.WireBytes), ClientBytes: less(c.ClientBytes, b.ClientBytes),
		Signed: less(c.Signed, b.Signed), Verified: less(c.Verified, b.Verified),
		Syncs: less(c.Syncs, b.Syncs), LogBytes: less(c.LogBytes, b.LogBytes), Blocks: less(c.Blocks, b.Blocks), Executed: less(c.Executed, b.Executed),
		Mallocs: less(c.Mallocs, b.Mallocs), Sent: less(c.Sent, b.Sent), Repeated: less(c.Repeated, b.Repeated), OrderedReads: less(c.OrderedReads, b.OrderedReads),
	}
}

func less[T uint64 | time.Duration](a, b T) T { return a - min(a, b) }

package readings

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Problems with a clock. Package agreed exports and documents them.
var (
	ErrUncertain = errors.New("agreed: the uncertainty of this member's clock exceeds Config.Limit")
	ErrApart     = errors.New("agreed: this member's clock is behind the clocks of other members")
)

// ErrAhead means that more than f members have reported a time that has not come, or that this member's clock is behind.
// The agreed time does not go back by itself, so the first outlasts the fault. It matches ErrApart.
var ErrAhead error = aheadError{}

type aheadError struct{}

func (aheadError) Unwrap() error { return ErrApart }

func (aheadError) Error() string {
	return "the agreed time is ahead of this member's clock; check the time service here. If this clock is right, several others have been wrong, " +
		"and until the agreed time has come, earlier deadlines expire at once and durations do not end; docs/time.md has the repair"
}

// Attach has a *pbft.Replica report the time and the trouble of a Teller. It returns a function that submits a reading,
// which the replica's other operations cannot crowd out. Package pbft sets it.
var Attach func(replica any, t *Teller) (submit func(reading []byte) error)

// Every is how often a member normally reads its clock. It submits at most one reading each time.
const Every = 100 * clock.Millisecond

// After silentLooks regular looks without a submission, a Teller may look earlyLooks times ahead of its ticker. That is enough
// for a request and a reading, and lets nobody raise the average rate of its readings (spec X19).
const (
	silentLooks = 10
	earlyLooks  = 2
)

// Source is the replicated state that a Teller serves.
type Source interface {
	// Agreed returns the agreed time.
	Agreed() uint64
	// Reported returns the earliest time in each member's newest reading.
	Reported() map[message.ReplicaID]uint64
	// Due returns the operation that a voter should submit, or nil. now is nil if its clock is not synchronized.
	Due(key message.PublicKey, members *message.Members, now *Reading) []byte
}

// Replica is the part of pbft.Replica that a Teller uses.
type Replica interface {
	Members() *message.Members
	Done() <-chan struct{}
	Err() error
}

// Teller watches a member's clock and submits its readings.
type Teller struct {
	Replica Replica
	Self    message.ReplicaID
	Wall    clock.Wall    // the default is clock.SystemWall{}
	Limit   time.Duration // the largest acceptable error of the clock; 0 means no limit
	Logger  *slog.Logger
	Quiet   bool // the caller logs changes of Trouble
	Source  func() Source
	Submit  func(reading []byte) error // waits until the reading is executed
	Wake    <-chan struct{}            // signals that a reading may have become due; it may be nil

	silent  int // the regular looks since the last submission
	early   int // the early looks that are left
	last    sample
	others  map[message.ReplicaID]report // the newest of each member
	trouble atomic.Pointer[error]
	agreed  atomic.Uint64
}

// report is a time that a member has reported.
type report struct {
	at   uint64
	fast bool // it was ahead of this member's clock when it arrived
}

// sample is a reading of the wall clock, taken between two instants of monotonic time.
type sample struct {
	clock.Interval
	from, to clock.Instant
}

// Run returns when the replica has stopped.
func (x *Teller) Run() {
	if x.Wall == nil {
		x.Wall = clock.SystemWall{}
	}
	next := time.NewTicker(Every)
	defer next.Stop()
	x.early = earlyLooks
	for {
		wake := x.Wake
		if x.early == 0 {
			wake = nil
		}
		select {
		case <-next.C:
			x.silent = min(x.silent+1, silentLooks)
			if x.silent == silentLooks {
				x.early = earlyLooks
			}
		case <-wake:
			x.early--
		case <-x.Replica.Done():
			return
		}
		x.note(x.look())
	}
}

// look submits a reading if one is due, and waits until it is executed. It returns the problem with the clock, if any.
func (x *Teller) look() error {
	source := x.Source() // before the clock is read, so that its blocks and correct readings precede the sample
	newest := source.Reported()
	x.agreed.Store(source.Agreed())
	now := sample{from: clock.System().Now()}
	var err error
	if now.Interval, err = x.Wall.Now(); err != nil {
		x.last = sample{}
		_ = x.tell(source, nil) // the clock is the problem to report
		return err
	}
	now.to = clock.System().Now()
	if by := x.last.set(now); by != 0 {
		x.Logger.Warn("wall clock jumped, or the machine was suspended", "by", by)
	}
	x.last = now
	if err := x.tell(source, &Reading{Earliest: Nanos(now.Earliest), Latest: Nanos(now.Latest)}); err != nil {
		return err
	}
	return x.doubt(now.Interval, newest)
}

func (x *Teller) tell(source Source, now *Reading) error {
	m := x.Replica.Members()
	if !m.Votes(x.Self) {
		return nil
	}
	if op := source.Due(m.At(m.Index(x.Self)).Key, m, now); op != nil {
		x.silent = 0
		return x.Submit(op)
	}
	return nil
}

// doubt compares this member's clock with the agreed time, its limit and the newest reading of each member.
func (x *Teller) doubt(now clock.Interval, newest map[message.ReplicaID]uint64) error {
	var fast []message.ReplicaID
	others := make(map[message.ReplicaID]report, len(newest))
	for id, at := range newest {
		o := x.others[id]
		if o.at != at {
			o = report{at, at > Nanos(now.Latest)}
		}
		others[id] = o
		if o.fast && id != x.Self {
			fast = append(fast, id)
		}
	}
	x.others = others
	slices.Sort(fast)
	switch {
	case x.agreed.Load() > Nanos(now.Latest):
		return ErrAhead
	case x.Limit > 0 && now.Latest.Sub(now.Earliest) > 2*x.Limit:
		return fmt.Errorf("%w (%v); check the time service", ErrUncertain, x.Limit)
	case fast != nil:
		return fmt.Errorf("%w; check the time service here and on members %v", ErrApart, fast)
	}
	return nil
}

// set returns how far the wall clock has jumped against the monotonic clock between two samples, or 0 if that is within
// its error. The rates of the two clocks are assumed to differ by less than 0.1%.
func (then sample) set(now sample) time.Duration {
	least, most := now.from.Sub(then.to), now.to.Sub(then.from)
	expected := clock.Interval{Earliest: then.Earliest.Add(least - least/1000), Latest: then.Latest.Add(most + most/1000)}
	if then.to.IsZero() || expected.Overlaps(now.Interval) {
		return 0
	}
	return now.Latest.Sub(expected.Latest).Round(clock.Millisecond)
}

// Trouble returns the current problem with the clock, or nil. It may be called from any goroutine.
func (x *Teller) Trouble() error {
	if err := x.trouble.Load(); err != nil {
		return *err
	}
	return nil
}

// Agreed returns the agreed time that the Teller has seen last, or zero. It may be called from any goroutine.
func (x *Teller) Agreed() time.Time {
	if at := x.agreed.Load(); at > 0 {
		return Time(at)
	}
	return time.Time{}
}

// note stores the result for Trouble, and logs it if it has changed.
func (x *Teller) note(trouble error) {
	before := x.Trouble()
	x.trouble.Store(&trouble)
	switch {
	case x.Quiet || x.Replica.Err() != nil || fmt.Sprint(before) == fmt.Sprint(trouble):
	case trouble != nil:
		x.Logger.Warn("wall clock has a problem", "trouble", trouble)
	default:
		x.Logger.Info("wall clock has recovered")
	}
}

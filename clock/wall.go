package clock

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Interval is a reading of a wall clock with its uncertainty: the true time is between Earliest and Latest, inclusive
// (spec T7). Both are in UTC. For a deadline at least ten minutes away, use Latest.Add(10*time.Minute).
type Interval struct{ Earliest, Latest time.Time }

// Before reports whether a was certainly read before b, even on different machines. If neither is before the other,
// their order is unknown.
func (a Interval) Before(b Interval) bool { return a.Latest.Before(b.Earliest) }

// Overlaps reports whether a and b may have been read at the same moment. Simultaneous readings of correct clocks
// always overlap.
func (a Interval) Overlaps(b Interval) bool { return !a.Before(b) && !b.Before(a) }

// Wall is a clock for the time of day. Implementations must be safe for concurrent use. Unlike a Clock, it may jump in
// either direction and may be wrong, so safety must never depend on a single Wall (spec T6).
type Wall interface {
	// Now returns the current time, or an error if the clock is not known to be synchronized.
	Now() (Interval, error)
}

// SystemWall is the wall clock of this machine. The zero value trusts the clock if the kernel reports that it is
// synchronized. It then assumes an error of one second, or the kernel's estimate if that is larger.
type SystemWall struct {
	// Bound is the smallest error to assume. The default is 1 s, because some time services report an error of 0 while
	// they still correct hundreds of milliseconds. Lower it only if you monitor the clock's real error.
	Bound time.Duration
	// Vouched trusts the clock to be within Bound even if the kernel does not report it as synchronized. Set it on
	// systems other than Linux, and where the host of a virtual machine or container sets the clock.
	Vouched bool
}

// ErrUnsynchronized means that the wall clock is not known to be synchronized. Test for it with errors.Is, because
// SystemWall wraps it in a more specific error if it knows the cause.
var ErrUnsynchronized = errors.New("clock: the time is unknown, because this machine's wall clock is not synchronized: run chrony (with rtcsync) or another NTP service, or set trust_clock in node.toml (clock.SystemWall.Vouched) if the host keeps the clock")

// unknownTime is an ErrUnsynchronized with its own cause and advice.
type unknownTime string

// Error implements error.
func (e unknownTime) Error() string { return "clock: the time is unknown, because " + string(e) }

// Unwrap returns ErrUnsynchronized.
func (unknownTime) Unwrap() error { return ErrUnsynchronized }

// Now implements Wall.
func (w SystemWall) Now() (Interval, error) {
	bound, err := w.bound(kernelError())
	if err != nil {
		return Interval{}, err
	}
	now := time.Now().Round(0).UTC() // Round drops the monotonic reading, which comparisons would use
	return Interval{now.Add(-bound), now.Add(bound)}, nil
}

// bound returns the error to assume, given the result of kernelError.
func (w SystemWall) bound(admitted time.Duration, err error) (time.Duration, error) {
	least := w.Bound
	if least <= 0 {
		least = Second
	}
	switch {
	case err == nil:
		return max(least, admitted), nil
	case w.Vouched:
		return least, nil
	}
	return 0, err
}

// CommitWait waits until t has certainly passed. If each writer stamps its write with Interval.Latest and calls
// CommitWait before it reveals the write, then a write that depends on another has a later stamp. This holds across
// clusters, as long as each clock is within its error bound.
func CommitWait(ctx context.Context, w Wall, t time.Time) error {
	for {
		now, err := w.Now()
		if err != nil {
			return err
		}
		left := t.Sub(now.Earliest)
		if left < 0 {
			return nil
		}
		select {
		case <-time.After(min(left+1, Second)): // the clock may be set meanwhile
		case <-ctx.Done():
			return fmt.Errorf("clock: wait until %v: %w", t, context.Cause(ctx))
		}
	}
}

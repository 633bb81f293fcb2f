package clock

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Interval is what a wall clock can claim: the time of day is Earliest or later, and Latest or earlier (spec T7). Both
// are in UTC. To ask for "in ten minutes", say Latest.Add(10*time.Minute), which is not too early whatever the error.
type Interval struct{ Earliest, Latest time.Time }

// Before reports whether a was certainly read before b, on whichever machines. If neither was, their order is unknown.
func (a Interval) Before(b Interval) bool { return a.Latest.Before(b.Earliest) }

// Overlaps reports whether a and b may have been read at one moment. Those of correct clocks that were, do overlap.
func (a Interval) Overlaps(b Interval) bool { return !a.Before(b) && !b.Before(a) }

// Wall tells the time of day, as far as it is known. It is safe for concurrent use. Unlike a Clock it may be set, also
// back, and it may be wrong: nothing that must hold always may rest on one such clock (spec T6).
type Wall interface {
	// Now returns an error if nothing vouches for the clock.
	Now() (Interval, error)
}

// SystemWall is the wall clock of this machine. The zero value believes it when the kernel says that something keeps it
// right, to a second or to the kernel's own bound if that is larger.
type SystemWall struct {
	// Bound is the least error that is assumed; 0 means 1 s. Some services that set clocks report an error of 0 to the
	// kernel while they still correct hundreds of milliseconds: a smaller Bound is for who measures them.
	Bound time.Duration
	// Vouched says that the operator answers for Bound where the kernel knows of nothing that keeps the clock right: on
	// other systems than Linux, and where only the host of a virtual machine or container sets the clock.
	Vouched bool
}

// ErrUnsynchronized says that nothing vouches for a wall clock, so that the time is unknown. Test for it with
// errors.Is: where the cause is known, SystemWall returns an error that wraps it and names the cause.
var ErrUnsynchronized = errors.New("clock: the time is unknown, for nothing is known to keep this machine's wall clock right: run chrony (with rtcsync) or another NTP service, or set clock.SystemWall.Vouched where the host does")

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
	now := time.Now().Round(0).UTC() // without its monotonic reading, by which it would be compared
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

// CommitWait returns once t has passed by every correct clock. Who stamps a write with the Latest of an Interval and
// waits for that to pass before telling anyone of it, has stamps in the order in which writes are known: also across
// clusters, and whatever the errors are, as long as they are within their bounds.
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
			return fmt.Errorf("clock: %v is not over yet: %w", t, context.Cause(ctx))
		}
	}
}

// Package clock provides the engine's monotonic clock, and wall clocks that report their uncertainty. It is the
// engine's only source of time (spec T6). Monotonic readings are valid within one process only.
//
// Wall clocks jump, differ between machines and can be set by an attacker, so the engine never orders by them. The type
// enforces that: an [Instant] has no exported fields, cannot be converted to wall time, and encoding it into a message
// or a file fails with [ErrNotPortable]. The pure core takes the current time as an argument and imports no other
// package for time.
//
// An application may still need the time of day. A [Wall] clock returns it as an [Interval] that includes the clock's
// uncertainty. Package agreed combines the wall clocks of the members into a time that the cluster agrees on (spec T7).
package clock

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// Duration is a length of time in nanoseconds.
type Duration = time.Duration

// Units of Duration.
const (
	Nanosecond  = time.Nanosecond
	Microsecond = time.Microsecond
	Millisecond = time.Millisecond
	Second      = time.Second
)

// ErrNotPortable is returned by every attempt to encode an Instant: another process would read it as another time.
var ErrNotPortable = errors.New("clock: an Instant has no meaning outside its process and cannot be encoded")

// Instant is a point of monotonic time, counted in nanoseconds from an origin that differs between processes. The zero
// Instant means "never", and no clock returns it. Instants of one clock may be compared with == and used as map keys.
type Instant struct{ ns int64 }

// At returns the Instant ns nanoseconds after the origin; At(0) is the zero Instant. It is for simulated clocks and
// tests, which start at 1 or later. It panics if ns is negative.
func At(ns int64) Instant {
	if ns < 0 {
		panic(fmt.Sprintf("clock: instant %d ns before the origin", -ns))
	}
	return Instant{ns}
}

// Nanos returns the nanoseconds since the origin, or 0 if t is zero. It is for simulated clocks and traces: the number
// must not be sent to another process, and nothing prevents that.
func (t Instant) Nanos() int64 { return t.ns }

// IsZero reports whether t is the zero Instant, which means "never".
func (t Instant) IsZero() bool { return t.ns == 0 }

// Add returns the Instant d after t, or before it if d is negative. If t is zero, so is the result. Otherwise the
// result is clamped to the range of Instant (292 years): it neither wraps around nor becomes zero.
func (t Instant) Add(d Duration) Instant {
	switch sum := t.ns + int64(d); {
	case t.ns == 0:
		return t
	case d > 0 && sum < t.ns:
		return Instant{math.MaxInt64}
	case sum < 1:
		return Instant{1}
	default:
		return Instant{sum}
	}
}

// Sub returns the time from u to t, negative if t is earlier. Neither may be zero.
func (t Instant) Sub(u Instant) Duration { return Duration(t.ns - u.ns) }

// Before reports whether t is earlier than u. The zero Instant is before all others, so check a deadline with IsZero
// first.
func (t Instant) Before(u Instant) bool { return t.ns < u.ns }

// After reports whether t is later than u.
func (t Instant) After(u Instant) bool { return t.ns > u.ns }

// String returns the time since the origin in the format of Duration, or "never".
func (t Instant) String() string {
	if t.IsZero() {
		return "never"
	}
	return Duration(t.ns).String()
}

// MarshalText fails with ErrNotPortable. JSON, XML, TOML, YAML and log handlers call it.
func (Instant) MarshalText() ([]byte, error) { return nil, ErrNotPortable }

// MarshalBinary fails with ErrNotPortable. Gob calls it.
func (Instant) MarshalBinary() ([]byte, error) { return nil, ErrNotPortable }

// Clock returns the current time. Now never goes back, never returns the zero Instant, and is safe for concurrent use.
// Readings of different Clocks must not be mixed.
type Clock interface {
	Now() Instant
}

// System returns the monotonic clock of this process. On Linux it pauses while the machine is suspended. Within a
// testing/synctest bubble it is the bubble's clock, whose readings must not be mixed with those from outside.
func System() Clock { return system{} }

// Until returns the time that is left until the deadline of a context, by the clock that ends the context.
func Until(deadline time.Time) Duration { return time.Until(deadline) }

type system struct{}

// start has a monotonic reading, so time.Since ignores changes of the wall clock.
var start = time.Now()

func (system) Now() Instant { return instantSince(time.Since(start)) }

// instantSince places the origin a century before the start of the process, so that no reading is zero or negative: in
// a testing/synctest bubble time begins at midnight on 2000-01-01, before start.
func instantSince(sinceStart Duration) Instant { return Instant{int64(century + sinceStart)} }

const century = 36525 * 24 * 3600 * Second

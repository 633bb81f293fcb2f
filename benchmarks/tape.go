package benchmarks

import (
	"context"
	"fmt"
	"iter"
	"time"
)

// Tape records a run in virtual time. It measures the same as Run, but with the times that it is given. Only one
// goroutine may use it.
type Tape struct{ run }

// NewTape returns a tape for a load. It does not use the system's Dial.
func NewTape(s System, load Load) (*Tape, error) {
	if err := load.Validate(); err != nil {
		return nil, err
	}
	if load.Reads > 0 {
		return nil, fmt.Errorf("%w: a simulated run does not support reads; use class A or B", ErrLoad)
	}
	t := &Tape{run{load: &load, system: s, rec: newRecorder(&load), changes: changesOf(s), started: time.Now()}}
	t.gen = &generator{load: &load, rec: t.rec, order: newOrder(), late: newHistogram(windowDigits)}
	return t, t.planFaults()
}

// Plan schedules the tape's own events with at, which gets times from the start of the warm-up: the ends of intervals,
// and the fault. Events of the same time must be called in the order in which they were scheduled. Plan calls end with
// nil when the load is over, or earlier with an error if there can be no result.
func (t *Tape) Plan(at func(time.Duration, func()), end func(error)) {
	spare := newHistogram(intervalDigits)
	l := t.load
	at(l.Warm, func() {
		t.rec.markGap(l.Warm)
		t.before.system = t.counters()
	})
	for from, to := time.Duration(0), time.Duration(0); from < l.total(); from = to {
		warm := from < l.Warm
		to = min(from+intervalLength, l.total())
		if warm {
			to = min(to, l.Warm)
		}
		at(to, func() {
			i := t.rec.cut(from, to, spare)
			if !warm {
				t.window = append(t.window, i)
			}
			t.report(i)
		})
	}
	if t.inject != nil {
		t.planFault(at, end)
	}
	at(l.total(), func() {
		t.gap = t.rec.markGap(l.total())
		t.after.system = t.counters()
		if t.inject == nil {
			end(nil)
		} else {
			end(t.inject.confirm())
		}
	})
}

func (t *Tape) planFault(at func(time.Duration, func()), end func(error)) {
	for _, s := range t.inject.steps(t.load, t.rec) {
		at(s.at, func() {
			if err := s.do(func() time.Duration { return s.at }); err != nil {
				end(err)
			}
		})
	}
}

func (t *Tape) counters() Counters {
	c, _ := t.system.(Counted)
	if c == nil {
		return Counters{}
	}
	return c.Counters()
}

// Arrivals yields the scheduled times of an open loop, including those of a burst.
func (t *Tape) Arrivals() iter.Seq[time.Duration] { return t.load.arrivals() }

// Sent records that an operation is sent, and returns the value to pass to Done as before.
func (t *Tape) Sent() (before uint64) {
	t.rec.submitted.Add(1)
	return t.gen.order.sent()
}

// Done records that an operation of a client was acknowledged with this position in the system's order. meant is when
// it was due.
func (t *Tape) Done(client int, meant, at time.Duration, before, position uint64) {
	t.gen.order.acknowledged(before, t.rec.submitted.Load(), position)
	t.rec.done(client, meant, at, 1)
}

// Abandoned records that an operation was not acknowledged by the end of the drain.
func (t *Tape) Abandoned(client int, meant, at time.Duration) { t.rec.abandoned(client, meant, at) }

// Result checks the system and returns the result.
func (t *Tape) Result(ctx context.Context) *Result {
	res := t.result(ctx)
	t.check(ctx, res)
	return res
}

// Package events is the discrete-event queue of the simulators, which orders their steps and timers in virtual time.
// For the events that an application emits, see package watch.
package events

import "github.com/twothirds-bft/twothirds/clock"

// Queue holds events by their time. Those with the same time keep the order in which they were pushed. It is a heap
// with four children per node, which has half the levels of a binary one and better locality.
type Queue[E any] struct {
	list  []entry[E]
	order uint64
}

type entry[E any] struct {
	at    clock.Instant
	order uint64
	event E
}

func (e *entry[E]) before(o *entry[E]) bool {
	return e.at.Before(o.at) || e.at == o.at && e.order < o.order
}

// Next returns the time of the earliest event, or false if there is none.
func (q *Queue[E]) Next() (clock.Instant, bool) {
	if len(q.list) == 0 {
		return clock.Instant{}, false
	}
	return q.list[0].at, true
}

// Push adds an event.
func (q *Queue[E]) Push(at clock.Instant, event E) {
	q.order++
	e, i := entry[E]{at, q.order, event}, len(q.list)
	for q.list = append(q.list, e); i > 0 && e.before(&q.list[(i-1)/4]); i = (i - 1) / 4 {
		q.list[i] = q.list[(i-1)/4]
	}
	q.list[i] = e
}

// Pop removes and returns the earliest event. The queue must not be empty.
func (q *Queue[E]) Pop() E {
	first, last, i := q.list[0].event, len(q.list)-1, 0
	for least := 1; least < last; least = 4*i + 1 {
		for k := least + 1; k < min(4*i+5, last); k++ {
			if q.list[k].before(&q.list[least]) {
				least = k
			}
		}
		if !q.list[least].before(&q.list[last]) {
			break
		}
		q.list[i], i = q.list[least], least
	}
	q.list[i] = q.list[last]
	q.list[last], q.list = entry[E]{}, q.list[:last]
	return first
}

// Alarm wakes a state machine whose deadline changes in every turn. It schedules an event only for a deadline that is
// earlier than the pending one. Assigning the zero Alarm cancels the pending event.
type Alarm struct{ at clock.Instant }

// Set uses schedule to call ring at a deadline. It does nothing if the deadline is zero, or if the alarm is already set
// for that time or an earlier one. So ring may run before the newest deadline, and must then set the alarm again.
func (a *Alarm) Set(at clock.Instant, schedule func(clock.Instant, func()), ring func()) {
	if at.IsZero() || !a.at.IsZero() && !at.Before(a.at) {
		return
	}
	a.at = at
	schedule(at, func() {
		if a.at == at { // otherwise an earlier deadline has superseded it
			a.at = clock.Instant{}
			ring()
		}
	})
}

// Timer is an Alarm that rings only once its newest deadline has passed. Assigning the zero Timer stops it.
type Timer struct {
	alarm Alarm
	at    clock.Instant
}

// Reset replaces the deadline, which is zero if there is none. now is the clock that the deadline refers to.
func (t *Timer) Reset(at clock.Instant, now func() clock.Instant, schedule func(clock.Instant, func()), ring func()) {
	t.at = at
	t.alarm.Set(at, schedule, func() {
		if now().Before(t.at) {
			t.Reset(t.at, now, schedule, ring)
		} else if !t.at.IsZero() {
			ring()
		}
	})
}

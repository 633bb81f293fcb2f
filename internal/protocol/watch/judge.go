package watch

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Outcome is how a Fetch has ended.
type Outcome uint8

// The outcomes.
const (
	Open        Outcome = iota // it has not ended
	Confirmed                  // Events is set, or for a survey Removed and Last
	Expired                    // the next event is no longer retained; Removed is set
	Unsupported                // the application has no events
	Denied                     // Reason is set if f+1 members give the same
	Failed                     // the members cannot read the next event, or their events differ
	Withdrawn                  // the members are in a later recovery generation
	Stalled                    // Fetch.Patience has passed
)

// Result is what the members' answers show.
type Result struct {
	Outcome Outcome
	Events  []message.Event // shared with other fetches
	// A correct member has removed the event Removed, and one has emitted the event Last.
	Removed, Last uint64
	Reason        []byte
	Generation    uint64 // to which the events and their numbers belong
}

func lastOf(m *message.Events) uint64    { return m.Last }
func removedOf(m *message.Events) uint64 { return m.Removed }

// weak reports whether a condition holds for f+1 members, and so for a correct one.
func (w *Watcher) weak(holds func(*voter) bool) bool {
	power := uint64(0)
	for i := range w.voters {
		if v := &w.voters[i]; holds(v) {
			power += v.power
		}
	}
	return power >= w.cfg.Members.Quorums().Weak()
}

// most reports whether a condition holds for all members but f.
func (w *Watcher) most(holds func(*voter) bool) bool {
	return !w.weak(func(v *voter) bool { return !holds(v) })
}

// vouched returns the highest number that f+1 of the members that count have reached, or 0.
func (w *Watcher) vouched(counts func(*voter) bool, number func(*message.Events) uint64) (highest uint64) {
	for i := range w.voters {
		v := &w.voters[i]
		if counts(v) && number(v.answer) > highest && w.weak(func(u *voter) bool { return counts(u) && number(u.answer) >= number(v.answer) }) {
			highest = number(v.answer)
		}
	}
	return highest
}

// agreed returns an event that follows after, and that f+1 members have sent or may still send. It returns nil if there
// is none.
func (w *Watcher) agreed(generation, after uint64, maySend func(*voter) bool) *message.Event {
	for i := range w.voters {
		e := w.voters[i].event(after)
		same := func(v *voter) bool {
			if other := v.event(after); other != nil && v.matches(generation) {
				return other.Block == e.Block && bytes.Equal(other.Data, e.Data)
			}
			return maySend(v)
		}
		if e != nil && w.weak(same) {
			return e
		}
	}
	return nil
}

// confirmed returns the event that follows after if f+1 members have sent it, or else nil (spec W2).
func (w *Watcher) confirmed(generation, after uint64) *message.Event {
	return w.agreed(generation, after, func(*voter) bool { return false })
}

// confirmedBatch returns the confirmed events that follow after, as far as they fit into one message. The members' answers may begin
// at different events and so cover more, but a replica signs no longer range (spec W9).
func (w *Watcher) confirmedBatch(generation, after uint64) (list []message.Event) {
	size := reads.GenerationBytes
	for e := w.confirmed(generation, after); e != nil; e = w.confirmed(generation, after+uint64(len(list))) {
		size += e.Size()
		if size > message.EventsMax && len(list) > 0 {
			break
		}
		list = append(list, *e)
	}
	return list
}

// judge returns the confirmed events of a fetch. It gives up only if the next event cannot be confirmed, whatever the
// silent and the lagging members will say (spec W3).
func (w *Watcher) judge(x *Fetch) (r Result) {
	generation := w.wanted(x)
	if r.Events = w.confirmedBatch(generation, x.After); len(r.Events) > 0 {
		r.Outcome = Confirmed
	}
	expired := w.removers(x)
	maySend := func(v *voter) bool {
		if !v.matches(generation) {
			return !v.withdraws(x)
		}
		return v.event(x.After) == nil && (!v.fresh(x) || v.serves() && !expired(v))
	}
	switch {
	case r.Outcome == Confirmed:
		r.Generation = w.stamp(generation)
		return r
	case w.weak(maySend) || w.agreed(generation, x.After, maySend) != nil:
		return r
	case w.weak(func(v *voter) bool { return v.withdraws(x) }):
		return Result{Outcome: Withdrawn}
	case w.weak(expired):
		return Result{Outcome: Expired, Removed: w.vouched(expired, removedOf), Generation: w.stamp(generation)}
	}
	return w.refusal(x)
}

// survey returns which events exist, once all members but f have sent their range. With fewer, a faulty member could
// lower the last event (spec W3).
func (w *Watcher) survey(x *Fetch) Result {
	generation := w.stamp(w.wanted(x))
	counts := func(v *voter) bool { return v.fresh(x) && v.serves() && v.matches(generation) }
	switch {
	case w.most(func(v *voter) bool { return v.fresh(x) && !v.serves() }):
		return w.refusal(x)
	case w.most(counts):
		return Result{Outcome: Confirmed, Removed: w.vouched(counts, removedOf), Last: w.vouched(counts, lastOf), Generation: generation}
	}
	return w.withdrawal(x)
}

// weakSurvey ends a survey for which only f+1 members have answered by a tick. If they name the same last event, it is
// that of a correct member (spec W3).
func (w *Watcher) weakSurvey(x *Fetch) Result {
	generation := w.stamp(w.wanted(x))
	counts := func(v *voter) bool { return v.fresh(x) && v.serves() && v.matches(generation) }
	if x.Check && w.weak(func(v *voter) bool { return counts(v) && (x.OrOldest || v.answer.Removed <= x.After) }) {
		return Result{Outcome: Confirmed, Generation: generation}
	}
	last := w.vouched(counts, lastOf)
	if w.weak(func(v *voter) bool { return counts(v) && v.answer.Last == last }) {
		return Result{Outcome: Confirmed, Removed: w.vouched(counts, removedOf), Last: last, Generation: generation}
	}
	return Result{}
}

// refusal returns why a fetch cannot succeed, as far as f+1 members agree on that.
func (w *Watcher) refusal(x *Fetch) Result {
	denies := func(v *voter) bool { return v.fresh(x) && v.answer.Refusal == message.WatchDenied }
	for i := range w.voters {
		v := &w.voters[i]
		if denies(v) && w.weak(func(u *voter) bool { return denies(u) && bytes.Equal(u.answer.Reason, v.answer.Reason) }) {
			return Result{Outcome: Denied, Reason: v.answer.Reason}
		}
	}
	switch {
	case w.weak(denies):
		return Result{Outcome: Denied}
	case w.weak(func(v *voter) bool { return v.fresh(x) && v.answer.Refusal == message.WatchUnsupported }):
		return Result{Outcome: Unsupported}
	}
	return Result{Outcome: Failed}
}

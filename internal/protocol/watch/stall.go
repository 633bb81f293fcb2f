package watch

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// This file tells a cluster without new events from one that does not answer (spec W7).

// checksPerPatience leaves time for several probes before a fetch stalls.
const checksPerPatience = 4

// renew begins the patience of a fetch anew.
func (w *Watcher) renew(x *Fetch, now clock.Instant) {
	x.heard = w.heard
	x.deadline = now.Add(x.Patience)
}

// renewQueued is called when the current fetch is confirmed. The fetches that wait behind it for their first turn are
// not stalled. Each has a limited number before it, so a faulty member cannot keep one alive in this way.
func (w *Watcher) renewQueued(now clock.Instant) {
	for _, x := range w.fetches[slices.Index(w.fetches, w.current)+1:] {
		if x.since == 0 && w.available(x) {
			w.renew(x, now)
		}
	}
}

// scheduleCheck makes the next check early enough for a fetch.
func (w *Watcher) scheduleCheck(x *Fetch, now clock.Instant) {
	if x.Patience <= 0 {
		return
	}
	at := now.Add(max(x.Patience/checksPerPatience, clock.Millisecond))
	if w.check.IsZero() || at.Before(w.check) {
		w.check = at
	}
}

// upToDate reports whether f+1 members have said, since the last renewal, that they have no event for a fetch. Other
// answers do not count, or a faulty member could keep a fetch alive while it withholds the event.
func (w *Watcher) upToDate(x *Fetch) bool {
	generation := w.wanted(x)
	return w.weak(func(v *voter) bool { return v.heard > x.heard && v.lacks(x.After) && v.matches(generation) })
}

// endStalled ends the fetches whose patience is over, if a check is due. It reports whether the others need a probe.
func (w *Watcher) endStalled(now clock.Instant) bool {
	if w.check.IsZero() || now.Before(w.check) {
		return false
	}
	w.check = clock.Instant{}
	w.end(&w.fetches, func(x *Fetch) Result {
		switch {
		case x.Patience <= 0:
		case w.upToDate(x):
			w.renew(x, now)
		case !now.Before(x.deadline):
			return Result{Outcome: Stalled}
		}
		w.scheduleCheck(x, now)
		return Result{}
	})
	return !w.check.IsZero()
}

// probe has each member answer its next WATCH at once, even if it has no event.
func (w *Watcher) probe() {
	for i := range w.voters {
		w.voters[i].probed = true
	}
}

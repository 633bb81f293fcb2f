package watch

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// This file decides which fetch the members are asked for (spec W5, W6). Fetches whose generations match the same
// members form a group, and there is usually only one. A group may lack f+1 correct members, whatever they claim, so
// none keeps the turn beyond a tick.

func (w *Watcher) sameGroup(x, y *Fetch) bool {
	a, b := w.wanted(x), w.wanted(y)
	return a == b || !slices.ContainsFunc(w.voters, func(v voter) bool { return v.matches(a) != v.matches(b) })
}

// eligible reports whether f+1 members match the generation of a fetch that is not shelved.
func (w *Watcher) eligible(x *Fetch) bool {
	generation := w.wanted(x)
	return !w.shelved(x) && w.weak(func(v *voter) bool { return v.matches(generation) })
}

// available reports whether f+1 members claim to have the next event of a fetch.
func (w *Watcher) available(x *Fetch) bool {
	generation := w.wanted(x)
	return w.weak(func(v *voter) bool { return v.serves() && v.matches(generation) && v.answer.Last > x.After })
}

// firstInLine returns the eligible fetch that has waited longest, or nil.
func (w *Watcher) firstInLine() *Fetch {
	if i := slices.IndexFunc(w.fetches, w.eligible); i >= 0 {
		return w.fetches[i]
	}
	return nil
}

// bestOfGroup returns the oldest fetch whose events exist, or else the one whose events will exist first. A cursor in
// the future therefore holds up no other.
func (w *Watcher) bestOfGroup(best *Fetch) *Fetch {
	if w.available(best) {
		return best
	}
	for _, x := range w.fetches {
		switch {
		case !w.sameGroup(x, best), w.shelved(x):
		case w.available(x):
			return x
		case x.After < best.After:
			best = x
		}
	}
	return best
}

// choose sets the current fetch.
func (w *Watcher) choose(now clock.Instant) {
	if len(w.fetches) == 0 {
		return
	}
	next := w.current
	if next == nil || !w.eligible(next) {
		next = cmp.Or(w.firstInLine(), next, w.fetches[0])
	}
	if next = w.bestOfGroup(next); next == w.current {
		return
	}
	w.current, next.since = next, w.nextID
	if len(w.surveys) == 0 {
		w.restartTicks(now)
	}
}

// giveWay is called at a tick. It keeps a fetch that the answers leave undecided from holding up others. The turns of
// such a fetch grow, so that they come to cover the round trip to its slowest member.
func (w *Watcher) giveWay() {
	x := w.current
	if x == nil || !w.weak(func(v *voter) bool { return v.fresh(x) }) {
		return
	}
	waits := func(y *Fetch) bool { return y.After != x.After && w.eligible(y) && w.available(y) }
	switch {
	case w.outOfReach(x) && x.OrOldest:
		w.skip(x, w.vouched(w.removers(x), removedOf))
	case w.outOfReach(x):
		x.missed = true
	case w.available(x) && w.delay >= min(x.turn, w.period()) && slices.ContainsFunc(w.fetches, waits):
		x.turn = 2 * w.delay
		w.requeue(x)
	}
}

// requeue sends a fetch to the end of the line.
func (w *Watcher) requeue(x *Fetch) {
	w.Cancel(x)
	w.fetches = append(w.fetches, x)
}

// requeueSource sends all fetches of a source to the end of the line, once one of them has had its turn. Each turn takes a
// round trip, so a source with many old cursors would otherwise delay every new event by as many round trips.
func (w *Watcher) requeueSource(source any) {
	w.moveToEnd(func(x *Fetch) bool { return x.Source == source })
}

// moveToEnd keeps the order among the fetches that it moves, and among the others.
func (w *Watcher) moveToEnd(moves func(*Fetch) bool) {
	var moved []*Fetch
	w.fetches = slices.DeleteFunc(w.fetches, func(x *Fetch) bool {
		if !moves(x) {
			return false
		}
		moved = append(moved, x)
		return true
	})
	w.fetches = append(w.fetches, moved...)
}

// passTurn sends the current group to the end of the line when its time is up. It does not restart the ticks, so the
// turns grow until they cover a round trip.
func (w *Watcher) passTurn(now clock.Instant) {
	if w.current == nil || now.Before(w.tick) && now.Before(w.refresh) {
		return
	}
	var group, others []*Fetch
	for _, x := range w.fetches {
		if w.sameGroup(x, w.current) {
			group = append(group, x)
		} else {
			others = append(others, x)
		}
	}
	if !slices.ContainsFunc(others, w.eligible) {
		return
	}
	w.fetches = slices.Concat(others, group)
	w.current = w.bestOfGroup(w.firstInLine())
	w.current.since = w.nextID
	w.tick, w.refresh = now, now // Output sets both anew, so that neither cuts the turn short
}

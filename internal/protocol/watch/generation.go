package watch

import "github.com/twothirds-bft/twothirds/internal/protocol/reads"

// This file keeps the events of different recovery generations apart (spec W6).

// matches reports whether the member's events can continue a cursor of a generation, as far as is known.
func (v *voter) matches(generation uint64) bool {
	g, stated := reads.GenerationOf(v.answer)
	return !stated || g.Again == generation || g.Legacy && generation == 0
}

// states reports whether the member has said that it is in a generation.
func (v *voter) states(generation uint64) bool {
	g, stated := reads.GenerationOf(v.answer)
	return stated && g.Again == generation
}

// withdraws reports whether the member has left the generation of a fetch.
func (v *voter) withdraws(x *Fetch) bool {
	g, _ := reads.GenerationOf(v.answer)
	return x.Pinned && g.Again > x.Again && !v.matches(x.Again)
}

// newest returns the highest generation that f+1 of the members that count have stated, or 0.
func (w *Watcher) newest(counts func(*voter) bool) (highest uint64) {
	for i := range w.voters {
		g, _ := reads.GenerationOf(w.voters[i].answer)
		if g.Again > highest && w.weak(func(v *voter) bool { return counts(v) && v.states(g.Again) }) {
			highest = g.Again
		}
	}
	return highest
}

// wanted returns the generation whose events a fetch accepts now.
func (w *Watcher) wanted(x *Fetch) uint64 {
	if x.Pinned {
		return x.Again
	}
	return w.newest((*voter).serves)
}

// stamp returns the generation for the cursors that continue one. It differs only for a cursor of release 0.4, which
// members that join later cannot recognize.
func (w *Watcher) stamp(generation uint64) uint64 {
	return max(generation, w.newest(func(v *voter) bool { return v.matches(generation) }))
}

// pin binds a fetch from a bare number to the present generation, so that it notices a recovery while it waits.
func (w *Watcher) pin(x *Fetch) {
	if x.Pinned || x.After == 0 {
		return
	}
	generation := w.wanted(x)
	if w.most(func(v *voter) bool { return v.states(generation) }) {
		x.Pinned, x.Again = true, generation
	}
}

// withdrawal ends a fetch once too few members are left in its generation to confirm an event.
func (w *Watcher) withdrawal(x *Fetch) Result {
	if w.most(func(v *voter) bool { return v.withdraws(x) }) {
		return Result{Outcome: Withdrawn}
	}
	return Result{}
}

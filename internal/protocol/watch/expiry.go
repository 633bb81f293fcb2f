package watch

// This file handles fetches whose next event some members have removed (spec W8).

// removers returns the test for the members that no longer have the next event of a fetch.
func (w *Watcher) removers(x *Fetch) func(*voter) bool {
	generation := w.wanted(x)
	return func(v *voter) bool { return v.serves() && v.matches(generation) && v.answer.Removed > x.After }
}

// outOfReach reports whether f+1 members have removed the next event of a fetch, and fewer claim to have it. That is no
// expiry yet, because the silent members may have it.
func (w *Watcher) outOfReach(x *Fetch) bool {
	generation := w.wanted(x)
	removed := w.removers(x)
	retains := func(v *voter) bool { return v.serves() && v.matches(generation) && !v.lacks(x.After) && !removed(v) }
	return w.weak(removed) && !w.weak(retains)
}

// shelved reports whether a fetch needs no turn at present. Every answer has the member's range, which is all that the
// fetch waits for.
func (w *Watcher) shelved(x *Fetch) bool { return x.missed && w.outOfReach(x) }

// lateExpiry ends a shelved fetch once the answers for other fetches show that it has expired.
func (w *Watcher) lateExpiry(x *Fetch) Result {
	if !w.shelved(x) {
		return Result{}
	}
	if r := w.judge(x); r.Outcome == Expired {
		return r
	}
	return Result{}
}

// skip moves a fetch past the events that f+1 members have removed. They may remove more before the next WATCH arrives,
// so each further attempt leads by about twice as many events.
func (w *Watcher) skip(x *Fetch, removed uint64) {
	last := w.vouched(w.removers(x), lastOf)
	w.limitLead(x)
	x.After = removed
	if last > removed {
		x.After += min(x.lead, last-removed-1) // the last event is never skipped
	}
	x.lead = 2*(x.After-removed) + 1
	w.requeue(x)
}

// limitLead reduces the lead of a fetch to what f+1 members have removed during its skips. A faulty member could
// otherwise cause attempts, and so make the fetch pass over events that are not about to expire.
func (w *Watcher) limitLead(x *Fetch) {
	if x.firstRemoved == nil {
		x.firstRemoved = map[int]uint64{}
	}
	removed := w.removers(x)
	for i := range w.voters {
		v := &w.voters[i]
		if removed(v) && x.firstRemoved[v.index] == 0 {
			x.firstRemoved[v.index] = v.answer.Removed
		}
	}
	justifies := func(v *voter) bool { return removed(v) && v.answer.Removed >= x.firstRemoved[v.index]+x.lead }
	for x.lead > 0 && !w.weak(justifies) {
		x.lead /= 2
	}
}

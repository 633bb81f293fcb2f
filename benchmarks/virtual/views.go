package virtual

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// planned lists the causes with which a term ends.
var planned = []core.Cause{core.CauseTerm, core.CauseMute, core.CauseComplaint}

// noteHandover records the view change that a replica has just completed, if the replica saw it as planned. Turns that
// were skipped or declined are part of the hand-over, and those that timed out are not.
func (r *replica) noteHandover() {
	left := r.node.Core().Left()
	if len(left) == 0 || !slices.Contains(planned, left[0].Cause) {
		return
	}
	from := left[0].View
	views := r.filter.View - from
	for _, l := range left {
		if l.Cause == core.CauseAbsent {
			views--
		}
	}
	if known, ok := r.w.handovers[from]; !ok || views < known {
		r.w.handovers[from] = views
	}
}

// handovers maps each view that ended as planned to the number of views that its hand-over passed.
type handovers map[message.View]message.View

// Handovers lets package benchmarks tell planned hand-overs from other view changes.
func (s system) Handovers() (count, views uint64) {
	for _, passed := range s.w.handovers {
		views += uint64(passed)
	}
	return uint64(len(s.w.handovers)), views
}

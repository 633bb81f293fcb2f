package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
)

// leaving measures for how long a replica has asked for a view without being followed by others. It forwards its
// reasons for leaving and repeats them, also after restarts, because a replica that is alone in a view can decide
// nothing (V1).
type leaving struct {
	lastCheck   clock.Instant
	notFollowed []clock.Duration // by member
}

func (c *leaving) reset(now clock.Instant) {
	clear(c.notFollowed)
	c.lastCheck = now
}

// checkFollowed returns what is wrong if a correct replica does not follow this one to the view that it asks for, or
// "". On a good network one repeat is enough, or two if the others first need a NEW-VIEW. A replica with a new log
// leaves no view before it takes part (R6).
func (x *received) checkFollowed(o *oracle, h *host) string {
	c, now := &x.leaving, h.now()
	gap := now.Sub(c.lastCheck)
	if gap < checkInterval {
		return ""
	}
	c.lastCheck, gap = now, min(gap, gapMost)
	target := x.target(h)
	if target == x.state.View || !o.w.healed() || h.lost || x.withholds { // a resignation takes a VIEW-CHANGE (R2)
		clear(c.notFollowed)
		return ""
	}
	for i, p := range o.w.hosts[:o.w.sc.Replicas] {
		if p == h || p.faulty || p.lost || p.core == nil || p.core.Newcomer() || !o.w.receivesInTime(h, p) || o.received[i].target(p) >= target {
			c.notFollowed[i] = 0
			continue
		}
		if c.notFollowed[i] += gap; c.notFollowed[i] > o.grace+x.repeats.longestTimeout {
			return fmt.Sprintf("has asked for view %d for %v, and replica %d stays with view %d (V1)", target, c.notFollowed[i], i, o.received[i].target(p))
		}
	}
	return ""
}

// receivesInTime reports whether a process receives another one's messages without delay: it is not paused, and no
// message that was sent before the network healed is still on its way.
func (w *World) receivesInTime(from, to *host) bool {
	return !w.now.Before(to.pausedTo) && w.links.at(from.at, to.at).last.Sub(w.now) < gapMost
}

// allInView reports whether no correct replica asks for a view that it has not entered. A world does not end before.
func (w *World) allInView() bool {
	for _, h := range w.hosts {
		if x := w.oracle.received[h.at]; !h.faulty && !h.lost && x.target(h) != x.state.View {
			return w.sc.Beyond
		}
	}
	return true
}

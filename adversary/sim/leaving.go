package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
)

// leaving measures how long a replica has asked for a view without the others following. A replica that is alone in a
// view cannot decide anything, so it must forward and retransmit its reasons for the view change, even after a restart
// (V1).
type leaving struct {
	lastCheck   clock.Instant
	notFollowed []clock.Duration // by member
}

func (c *leaving) reset(now clock.Instant) {
	clear(c.notFollowed)
	c.lastCheck = now
}

// checkFollowed returns a violation if a correct replica does not follow this one to its target view, or "". On a
// healthy network one retransmission is enough, or two if the others first need a NEW-VIEW. A replica with a new log
// starts no view change until it has joined (R6).
func (x *received) checkFollowed(o *oracle, h *host) string {
	c, now := &x.leaving, h.now()
	gap := now.Sub(c.lastCheck)
	if gap < checkInterval {
		return ""
	}
	c.lastCheck, gap = now, min(gap, gapMost)
	target := x.target(h)
	if target == x.state.View || !o.w.healed() || !h.available() || x.withholds { // resigning requires a VIEW-CHANGE (R2)
		clear(c.notFollowed)
		return ""
	}
	for i, p := range o.w.hosts[:o.w.sc.Replicas] {
		if p == h || !p.available() || p.core == nil || o.received[i].epoch != x.epoch || !x.epoch.votes(p.id) || p.core.Newcomer() || !o.w.receivesInTime(h, p) || o.received[i].target(p) >= target {
			c.notFollowed[i] = 0
			continue
		}
		c.notFollowed[i] += gap
		if c.notFollowed[i] > o.grace+x.repeats.longestTimeout {
			return fmt.Sprintf("has asked for view %d for %v, but replica %d remains at view %d (V1)", target, c.notFollowed[i], i, o.received[i].target(p))
		}
	}
	return ""
}

// receivesInTime reports whether a process receives the messages of another one promptly: it is not paused, and no
// message from before Heal is still in flight on the link.
func (w *World) receivesInTime(from, to *host) bool {
	return !w.now.Before(to.pausedTo) && w.links.at(from.at, to.at).last.Sub(w.now) < gapMost
}

// allInView reports whether no correct replica is in the middle of a view change. A run does not end until this holds.
func (w *World) allInView() bool {
	for _, h := range w.hosts {
		if x := w.oracle.received[h.at]; h.available() && x.target(h) != x.state.View {
			return w.sc.Beyond
		}
	}
	return true
}

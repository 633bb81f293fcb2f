package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// floor is the minimum timeout of every replica.
const floor = 200 * clock.Millisecond

// Busy returns a fault-free scenario with many decisions, for benchmarks. Its two clients keep 256 operations
// outstanding in total, and each block holds one operation.
func Busy() Scenario {
	return Scenario{
		Burst: true, Decisions: 1000, Clients: 2, Ahead: 128, OpsBlock: 1, Interval: 256, Window: 256, TurnMax: clock.Millisecond,
	}
}

// loaded reports whether clients must keep sending, regardless of how much is decided.
func (w *World) loaded() bool { return w.sc.Load > 0 && w.elapsed() < w.sc.Heal+w.sc.Load }

// trickle has the first client send an operation whenever it is idle for a while, until Scenario.Trickle.
func (w *World) trickle() {
	if w.elapsed() >= w.sc.Trickle {
		return
	}
	if c := w.clients[0]; c.hasSession && len(c.open) == 0 && !c.needsMore() {
		c.submitGroup()
	}
	w.after(2*floor, w.trickle)
}

// checkWait checks that no request waits longer than Limit under load (I13). Without this check, a starved client would
// go unnoticed as long as everything is decided in the end.
func (c *simClient) checkWait(since clock.Duration, number uint64) {
	w := c.w
	if wait := w.elapsed() - max(since, w.sc.Heal); w.sc.Load > 0 && wait > w.sc.Limit+w.faultyTerms.allowed {
		w.fail("I13", fmt.Sprintf("under load, request %d of client %d has waited for %v", number, c.id, wait))
	}
}

// faultyTerms extends the time limit of a scenario that sets no term, whose limit may be shorter than the default term.
// A faulty primary can withhold service for that long, but only while it has blocks decided or the timers wait for
// inherited blocks (spec T1, V6, T8).
type faultyTerms struct {
	allowed   clock.Duration
	excusedAt clock.Duration // when a primary last had such an excuse
}

// allowForTerm is called with each block when a correct replica first releases it, and in each turn of such a wait.
func (w *World) allowForTerm(h *host, e message.Epoch, v message.View) {
	t := &w.faultyTerms
	gap := w.elapsed() - max(t.excusedAt, w.sc.Heal)
	t.excusedAt = w.elapsed()
	if w.sc.Term != 0 || gap <= 0 || !w.hosts[w.oracle.epochs[e].primary(v)].faulty {
		return
	}
	timeout := w.oracle.received[h.at].repeats.longestTimeout
	view := max(w.sc.term(), termTimeouts*timeout) + (graceTimeouts+1)*timeout
	most := view * clock.Duration(len(w.sc.Faulty())*(1+int(e)))
	t.allowed = max(t.allowed, min(t.allowed+gap, most))
}

package sim

import "github.com/twothirds-bft/twothirds/clock"

// timeouts is a duration in units of the timeout at each moment.
type timeouts float64

func inTimeouts(d, timeout clock.Duration) timeouts { return timeouts(d) / timeouts(timeout) }

// timeoutModel computes the timeouts that the faults of a run justify (spec T2, T3). It uses the delays that the
// simulator has injected and the views that have failed, and no replica's estimate.
type timeoutModel struct {
	floor, cap clock.Duration
	doublings  int // the most that the outages so far explain
}

// noteOutage is called while the cluster may be unable to decide. The views that fail then justify a backoff.
func (m *timeoutModel) noteOutage(w *World) {
	for _, h := range w.hosts {
		if h.running() {
			m.doublings = max(m.doublings, w.oracle.received[h.at].backoff.failures)
		}
	}
}

// justifiedTimeout returns the longest timeout that a correct replica may have now, on the slowest clock.
func (h *host) justifiedTimeout() clock.Duration {
	w := h.w
	m := &w.liveness.model
	x := w.oracle.received[h.at]
	most := m.doublings + 1 // one more view restores the mute voters
	for _, r := range x.epoch.Voters {
		if p := w.hosts[r]; !p.running() || p.needsSnapshot() || w.sc.lists(p.id) {
			most++ // its view fails without an outage
		}
	}
	timeout := max(m.floor, h.roundTrips.unit(w))
	for range min(x.backoff.failures, most) {
		timeout = min(2*timeout, m.cap)
	}
	return w.sc.onSlowestClock(min(timeout, m.cap))
}

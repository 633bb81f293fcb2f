package peers

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/transport"
)

// overloadEvery is the least time between two warnings about rejected or stalled connections, which anyone can cause.
const overloadEvery = 60 * clock.Second

// overload holds the endpoint's counts at the last such warning. Only CheckLinks uses it.
type overload struct {
	pending, full, stalled uint64
	quietUntil             clock.Instant
}

// checkOverload logs the connections that the endpoint has rejected or closed for lack of capacity (spec D2).
func (s *Set) checkOverload(now clock.Instant) {
	net, ok := s.net.(interface {
		Refused() map[transport.Reason]uint64
	})
	if !ok || now.Before(s.overload.quietUntil) {
		return
	}
	counts, last := net.Refused(), s.overload
	next := overload{counts[transport.ReasonPending], counts[transport.ReasonClientsFull], counts[transport.ReasonStalled], now.Add(overloadEvery)}
	if next.pending > last.pending || next.full > last.full {
		s.overload = next
		s.Log.Warn("connections were rejected for lack of capacity; if this lasts, check the signer's latency, the processors and max_clients",
			"waiting_for_handshake", next.pending-last.pending, "above_max_clients", next.full-last.full)
	}
	if next.stalled > last.stalled {
		s.overload = next
		s.Log.Warn("stalled connections were closed; if there are many, slow or hostile clients have exhausted the budget for clients",
			"connections", next.stalled-last.stalled)
	}
}

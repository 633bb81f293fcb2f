package readings

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The times of spec X19.
const (
	// grace is longer than readings normally take to expire a deadline.
	grace = uint64(clock.Second)
	// freshAge is the age beyond which the agreed time is not fresh.
	freshAge = uint64(3 * clock.Second)
	// requestAge is the age at which a voter requests readings, early enough that a steady load is never held.
	requestAge = uint64(clock.Second)
	// swingMax bounds by how much a voter lets the agreed time grow older than it was at its youngest.
	swingMax = uint64(10 * clock.Second)
	// staleAge is the age beyond which the agreed time no longer shows how slow ordering is.
	staleAge = uint64(60 * clock.Second)
	// Patience is how long a hold outlasts the voter's own readings.
	Patience = clock.Second
)

// ownReadings is how many of its readings a voter awaits before it gives up. The first may have waited through an outage,
// like those of the other voters. The second travels together with their new ones, however slow the links are.
const ownReadings = 2

// Holder decides when a voter holds back its clients' requests, because the agreed time is behind (spec X19). The zero
// value is ready.
//
// A hold helps only if the agreed time is older than usual, as after an outage. If ordering is slow or the voter's clock is
// fast, the agreed time is always old. So each hold raises the voter's tolerance, and each sight of a young agreed time
// lowers it. Faulty voters cannot prevent the latter, because the correct ones advance the time without them.
type Holder struct {
	hold  *hold  // nil if there is none
	extra uint64 // the tolerance beyond grace, or None from giving up until the agreed time changes
	stuck uint64 // the agreed time when the voter last gave up
	ahead bool   // extra stems from a clock that seems to be ahead
}

type hold struct {
	agreed   uint64        // the agreed time when the hold began
	said     Reading       // the voter's newest reading
	readings int           // how many were executed during the hold, up to ownReadings
	readAt   clock.Instant // when the last of those was noticed
}

// Holds reports whether requests must wait. earliest is from the member's synchronized clock, or 0.
func (h *Holder) Holds(a *Agenda, key message.PublicKey, earliest uint64, now clock.Instant) bool {
	h.Observe(a, earliest)
	if !a.Behind(minus(earliest, h.allowance(a, earliest))) {
		if h.hold != nil && h.hold.agreed < a.Now {
			h.extra += min(grace+h.extra, swingMax)
		}
		h.hold = nil
		return false
	}
	said := a.Of(key)
	if h.hold == nil {
		h.hold = &hold{agreed: a.Now, said: said}
	}
	if h.AwaitsReading() && said != h.hold.said {
		h.hold.said = said
		h.hold.readings++
		h.hold.readAt = now
	}
	if h.AwaitsReading() || now.Sub(h.hold.readAt) < Patience {
		return true
	}
	// Slow ordering puts a reading ahead of the agreed time too, but by no more than the time that it has taken.
	ahead := minus(said.Earliest, a.Now) > minus(earliest, said.Earliest)
	*h = Holder{extra: None, stuck: a.Now, ahead: ahead}
	return false
}

// allowance returns the tolerance beyond grace that applies now. Between distant deadlines nobody orders readings, so a
// voter would not notice that ordering has become fast again.
func (h *Holder) allowance(a *Agenda, earliest uint64) uint64 {
	if !h.ahead && h.extra != None && minus(earliest, a.Now) > staleAge {
		return 0
	}
	return h.extra
}

// Observe lowers the tolerance to what the age of the agreed time justifies. The voter must call it regularly, so that it
// notices a young agreed time even if no client sends anything. earliest is as for Holds.
func (h *Holder) Observe(a *Agenda, earliest uint64) {
	if earliest == 0 || h.extra == None && h.stuck == a.Now {
		return
	}
	// Readings are as old as ordering takes when they arrive. A request and the next readings take twice as long again.
	age := minus(earliest, a.Now)
	swing := 3 * min(age, swingMax/3)
	h.extra = min(h.extra, minus(age+swing, grace))
	h.ahead = h.ahead && h.extra > 0
}

// AwaitsReading reports whether a hold lasts until the voter submits a reading. An older one would not show that the
// cluster still runs.
func (h *Holder) AwaitsReading() bool { return h.hold != nil && h.hold.readings < ownReadings }

// Behind reports whether the members should have agreed on a later time by now, given a time that has passed.
func (a *Agenda) Behind(earliest uint64) bool {
	return a.Coming <= minus(earliest, grace) || a.Fresh && a.Now < minus(earliest, freshAge)
}

// Requests reports whether a voter that has requests of clients should submit Request.
func (a *Agenda) Requests(key message.PublicKey, earliest uint64) bool {
	return a.Fresh && max(a.Now, a.Of(key).Earliest) < minus(earliest, requestAge)
}

func minus(a, b uint64) uint64 { return a - min(a, b) }

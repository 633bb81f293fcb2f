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
	// Patience is how long a hold outlasts the voter's own reading.
	Patience = clock.Second
)

// Holder decides when a voter holds back its clients' requests, because the agreed time is behind (spec X19). The zero
// value is ready.
type Holder struct {
	hold *hold // nil if there is none

	// These describe the last hold that has ended without success.
	failed bool
	stuck  uint64 // the agreed time then
	lead   uint64 // by how much the voter's readings have been ahead of the agreed time ever since
}

type hold struct {
	before Reading       // the voter's reading when the hold began
	readAt clock.Instant // when it was known that a later one is executed, or zero
}

// Holds reports whether requests must wait. earliest is from the member's synchronized clock, or 0.
func (h *Holder) Holds(a *Agenda, key message.PublicKey, earliest uint64, now clock.Instant) bool {
	said := a.Of(key)
	lead := minus(said.Earliest, a.Now)
	h.lead = min(h.lead, lead)
	if !a.Behind(minus(earliest, h.lead)) || h.failed && h.stuck == a.Now {
		h.hold = nil
		return false
	}
	if h.hold == nil {
		h.hold = &hold{before: said}
	}
	if h.hold.readAt.IsZero() && said != h.hold.before {
		h.hold.readAt = now
	}
	if h.hold.readAt.IsZero() || now.Sub(h.hold.readAt) < Patience {
		return true
	}
	*h = Holder{failed: true, stuck: a.Now, lead: lead}
	return false
}

// AwaitsReading reports whether a hold lasts until the voter submits a reading. An older one would not show that the
// cluster still runs.
func (h *Holder) AwaitsReading() bool { return h.hold != nil && h.hold.readAt.IsZero() }

// Behind reports whether the members should have agreed on a later time by now, given a time that has passed.
func (a *Agenda) Behind(earliest uint64) bool {
	return a.Coming <= minus(earliest, grace) || a.Fresh && a.Now < minus(earliest, freshAge)
}

// Requests reports whether a voter that has requests of clients should submit Request.
func (a *Agenda) Requests(key message.PublicKey, earliest uint64) bool {
	return a.Fresh && max(a.Now, a.Of(key).Earliest) < minus(earliest, requestAge)
}

func minus(a, b uint64) uint64 { return a - min(a, b) }

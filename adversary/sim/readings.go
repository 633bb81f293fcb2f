package sim

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
)

// WithInitialData sets the initial data of the genesis.
func WithInitialData(data string) Option { return func(w *World) { w.initialData = data } }

// InitialData returns what [WithInitialData] has set.
func (w *World) InitialData() string { return w.initialData }

// timedStore returns the store of a correct, running process if that uses the agreed time, and otherwise nil.
func (h *host) timedStore() storeprobe.Store {
	if h.faulty || h.core == nil {
		return nil
	}
	if s := storeprobe.Of(h.app.app); s != nil && s.KeepsTime() {
		return s
	}
	return nil
}

// dueReading returns the reading that a member owes its store, or nil. A run is far shorter than most deadlines, so the
// clock that the members read jumps to the next one from time to time.
func (h *host) dueReading() []byte {
	s := h.timedStore()
	if s == nil {
		return nil
	}
	m := &h.w.members
	m.clock = cmp.Or(m.clock, storeprobe.Start)
	if chance(m.src, "deadline", 25) {
		m.clock = storeprobe.ToDeadline(s, m.clock)
	}
	now := uint64(m.clock.UnixNano())
	return s.ReadingDue(h.signer.Public(), h.w.Members(), now, now)
}

package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// WithInitialData sets the initial data of the genesis.
func WithInitialData(data string) Option { return func(w *World) { w.initialData = data } }

// InitialData returns what [WithInitialData] has set.
func (w *World) InitialData() string { return w.initialData }

// clientSource is the Source of a workload. Its other methods let package statetest draw from a replica's state.
type clientSource struct {
	Source

	w *World
}

// World returns the run.
func (s clientSource) World() *World { return s.w }

// Clock returns the time that the members read. Once a workload depends on it, it jumps rarely, so that several operations
// fit between two deadlines.
func (s clientSource) Clock() time.Time {
	s.w.members.jumpPercent = 1
	return cmp.Or(s.w.members.clock, storeprobe.Start)
}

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
	if chance(m.src, "deadline", cmp.Or(m.jumpPercent, 25)) {
		m.clock = storeprobe.ToDeadline(s, m.clock)
	}
	now := uint64(m.clock.UnixNano())
	due := s.ReadingDue(h.signer.Public(), h.w.Members(), now, now)
	if due == nil && s.Edition() >= 3 && s.Agenda().Requests(h.signer.Public(), now) { // the rules need not have used the time
		return []byte(readings.Request)
	}
	return due
}

// notingWaits records the first block that postpones an operation until a quorum has read its clocks (spec X14).
func (h *host) notingWaits(execute func(exec.Batch) [][]byte) func(exec.Batch) [][]byte {
	m := &h.w.members
	var seq message.Seq
	note := func(message.PublicKey) { m.askedIn = cmp.Or(m.askedIn, seq) }
	return func(b exec.Batch) [][]byte {
		seq = b.Point.Seq
		b.OnAwaitTime = note
		return execute(b)
	}
}

// awaitsReadings reports whether such a block has been executed, and no correct store has those readings yet.
func (w *World) awaitsReadings() bool {
	return w.members.askedIn > 0 && !slices.ContainsFunc(w.hosts, func(h *host) bool {
		s := h.timedStore()
		return s != nil && s.Agenda().Answered >= w.members.askedIn
	})
}

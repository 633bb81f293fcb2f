package engine

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft/internal/sleep"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// heldBytesMax bounds the memory of held requests. Further ones are dropped, and their clients send them again.
	heldBytesMax = 16 << 20
	// heldEvery is how often a hold is reconsidered while the agreed time does not advance.
	heldEvery = 10 * clock.Millisecond
)

// held has the requests of clients that wait for the agreed time (spec X19). They do not wait in the reader of their link,
// because that would also delay reads.
type held struct {
	busy atomic.Bool // see TakeDemand

	mu      sync.Mutex
	rule    readings.Holder
	unknown clock.Instant // when a request first came before the agenda was known
	frames  []heldFrame
	bytes   int
}

type heldFrame struct {
	message.Verified

	size   int
	client message.PublicKey
}

// TakeDemand reports whether requests of clients have arrived or waited since its last call, and whether a hold needs a
// reading of this replica. It must be called regularly once the application uses the time.
func (e *Engine) TakeDemand() (busy, reading bool) {
	h := &e.held
	h.mu.Lock()
	defer h.mu.Unlock()
	if a := e.Exec.Agenda(); a != nil {
		h.rule.Observe(a, e.earliest())
	}
	return h.busy.Swap(false), h.rule.AwaitsReading()
}

// holdBack reports whether it has taken a client's requests, which must not reach the core yet.
func (e *Engine) holdBack(v message.Verified, m *message.Requests, size int) bool {
	executes := func(q message.Request) bool {
		return q.Type == message.RequestOperation || q.Type == message.RequestBundle
	}
	first := slices.IndexFunc(m.List, executes)
	if first < 0 {
		return false
	}
	f := heldFrame{Verified: v, size: size, client: m.List[first].Client}
	if !e.mustHold() && !e.Exec.AwaitsTime(f.client) {
		return false
	}
	e.Measures.HeldRequests.Add(int64(len(m.List)))
	h := &e.held
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.bytes+size > heldBytesMax {
		return true
	}
	if h.frames == nil {
		e.Exec.ReadingWanted.Wake()
		go e.releaseHeld()
	}
	h.frames = append(h.frames, f)
	h.bytes += size
	return true
}

func (e *Engine) mustHold() bool {
	h := &e.held
	if !e.Exec.KnowsAgenda() { // first, because the agenda is published before it
		return h.awaitsAgenda(e.Clock.Now())
	}
	if e.Exec.Agenda() == nil {
		return false
	}
	h.busy.Store(true)
	h.mu.Lock()
	defer h.mu.Unlock()
	a := e.Exec.Agenda() // under the lock, because the rule would take an older agenda for another reading
	var earliest uint64
	if a.Fresh || a.Coming != readings.None {
		earliest = e.earliest()
	}
	return h.rule.Holds(a, e.Key.Public(), earliest, e.Clock.Now())
}

// earliest returns a time that has passed by this replica's clock. It returns 0 if no reading could end a hold.
func (e *Engine) earliest() uint64 {
	if e.Door.Limits().OpBytes < readings.BytesMax {
		return 0
	}
	now, err := e.Wall.Now()
	if err != nil {
		return 0
	}
	return readings.Nanos(now.Earliest)
}

// awaitsAgenda reports whether to wait for the executor. A client can have its session from others before this replica has
// executed block 1, which may ask for a fresh time.
func (h *held) awaitsAgenda(now clock.Instant) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.unknown.IsZero() {
		h.unknown = now
	}
	return now.Sub(h.unknown) < readings.Patience
}

// releaseHeld gives the held requests to the loop once their wait has ended. They count against the bound until then.
func (e *Engine) releaseHeld() {
	h := &e.held
	for more := true; more; {
		for e.Err() == nil && e.mustHold() {
			sleep.For(heldEvery, e.Done(), e.Exec.TimeAdvanced)
		}
		var frames []heldFrame
		frames, more = e.takeHeld()
		for i, f := range frames {
			e.deliverFrame(f.Verified, f.size)
			frames[i] = heldFrame{}
			h.mu.Lock()
			h.bytes -= f.size
			h.mu.Unlock()
		}
		if more {
			sleep.For(heldEvery, e.Done(), e.Exec.TimeAdvanced)
		}
	}
}

// takeHeld removes the held frames except those whose clients await the first readings, and reports whether any remain.
func (e *Engine) takeHeld() (frames []heldFrame, more bool) {
	h := &e.held
	h.mu.Lock()
	defer h.mu.Unlock()
	var waiting []heldFrame
	for _, f := range h.frames {
		if e.Err() == nil && e.Exec.AwaitsTime(f.client) {
			waiting = append(waiting, f)
		} else {
			frames = append(frames, f)
		}
	}
	h.frames = waiting
	return frames, waiting != nil
}

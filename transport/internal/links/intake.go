package links

import (
	"slices"

	"github.com/twothirds-bft/twothirds/transport"
)

// Intake counts the long frames that arrive on one link towards the budget for clients (spec D2). Only the goroutine
// that reads the link may use it. The zero value counts nothing.
//
// For a frame that Counts, the reader calls Advance before each slice and Reserve before each allocation. For every
// frame, it calls Complete before the Handler and Handled after it. Those two take no lock unless a frame is counted.
type Intake struct {
	queue    *Queue // nil unless the link leads to a client
	done     <-chan struct{}
	timeTurn TurnTimer
	frames   [Urgent + 1]holding // by class
	turns    [Urgent + 1]*turn   // by class; nil unless the frame has waited
	handling int                 // the link's part of line.handling
}

// NewIntake returns the Intake of the link that has this send queue. done must be closed when the link ends.
func NewIntake(q *Queue, done <-chan struct{}, timeTurn TurnTimer) Intake {
	if q.shared == nil {
		return Intake{}
	}
	return Intake{queue: q, done: done, timeTurn: timeTurn}
}

// Counts reports whether a frame of this size counts. A link has at most one unfinished frame that does not, because
// such a frame is a single slice.
func (in *Intake) Counts(frameBytes int) bool { return in.queue != nil && frameBytes > backlogFree }

// Advance records that the next slice of a frame begins. Nothing less is progress, or a client could keep its memory by
// sending pings, short frames or single bytes.
func (in *Intake) Advance(class transport.Class) {
	in.frames[class].since = in.queue.shared.clock.Add(1)
	in.publish()
}

// Reserve records that a frame's buffer is about to have size bytes. It waits while the Handlers of all clients hold
// more than the budget, and may evict stalled clients. It returns false if this link has ended.
func (in *Intake) Reserve(class transport.Class, size int) bool {
	line := in.queue.shared.line
	// A new frame lines up behind the waiting ones. One that has begun overtakes them, so that few are unfinished at once.
	behind := in.frames[class].bytes == 0 && line.waiting.Load() > 0
	if (behind || line.full()) && !in.turns[class].lasts() {
		in.turns[class] = line.await(in.done, in.timeTurn)
	}
	in.frames[class].bytes = size
	in.publish()
	select {
	case <-in.done:
		return false
	default:
		return true
	}
}

// Complete records that a frame goes to the Handler. Until Handled, the link's other unfinished frames count as the
// Handler's too, because the client cannot finish them and ending the link would not free them.
func (in *Intake) Complete(class transport.Class) {
	in.handling = in.total().bytes
	if in.handling == 0 {
		return
	}
	in.queue.shared.line.handling.Add(int64(in.handling))
	in.queue.setUnfinished(holding{})
	in.turns[class].end()
	in.frames[class], in.turns[class] = holding{}, nil
}

// Handled records that the Handler has returned. If the Handlers held more than the budget, a link with unfinished frames
// then waits in line. Otherwise a stream of short frames could keep those counted as the Handler's, where they are never
// evicted and block the long frames of all clients.
func (in *Intake) Handled() {
	if in.handling == 0 {
		return
	}
	line := in.queue.shared.line
	wasFull := line.full()
	in.publish()
	line.handling.Add(-int64(in.handling))
	line.handled.Raise()
	in.handling = 0
	if wasFull && in.total().bytes > 0 && !slices.ContainsFunc(in.turns[:], (*turn).lasts) {
		line.await(in.done, in.timeTurn).end()
	}
}

func (in *Intake) total() holding { return in.frames[0].plus(in.frames[1]).plus(in.frames[2]) }

// publish updates the backlog, and evicts stalled clients if it exceeds the budget. Unlike Send it waits for another
// goroutine's eviction, so that readers cannot allocate faster than links are ended.
func (in *Intake) publish() {
	h := in.total()
	h.bytes = max(h.bytes-backlogFree, 0)
	in.queue.setUnfinished(h)
	if b := in.queue.shared; b.exceeded() {
		b.shedding.Lock()
		defer b.shedding.Unlock()
		b.shed()
	}
}

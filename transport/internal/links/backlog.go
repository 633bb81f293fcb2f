package links

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/transport"
)

// backlogFree is how many bytes of each client do not count as backlog, in each direction. Ordinary requests and
// replies stay below it, and so touch no shared counter.
const backlogFree = 16 << 10

// backlog counts the unsent replies and the unfinished frames of all clients of an endpoint (spec D1, D2).
type backlog struct {
	limit    int64
	bytes    atomic.Int64
	clock    atomic.Uint64 // a logical clock, which orders the progress of all links
	shedding sync.Mutex    // held while shed runs
	shed     func()        // Table.shed
	line     *line         // counts the frames of links whose Handler runs, because ending those links would free nothing
}

// exceeded reports whether links must be ended.
func (b *backlog) exceeded() bool { return b.bytes.Load() > b.limit }

// holding is memory that stays allocated until a client sends or reads more.
type holding struct {
	bytes int
	since uint64 // backlog.clock at the last progress
}

// plus returns the sum of two holdings. It has stalled for as long as either, so progress of one does not excuse the
// other.
func (h holding) plus(other holding) holding {
	switch {
	case h.bytes == 0:
		return other
	case other.bytes == 0:
		return h
	}
	return holding{h.bytes + other.bytes, min(h.since, other.since)}
}

// account updates the unsent replies' part of the backlog. progress is true if the writer has just taken slices, and so
// has written the earlier ones. The caller holds q.mu.
func (q *Queue) account(progress bool) {
	if q.shared == nil {
		return
	}
	held := q.writing - backlogFree
	for i := range q.fifos {
		held += q.fifos[i].bytes + q.fifos[i].headTaken // a frame stays in memory until its last slice is taken
	}
	held = max(held, 0)
	if held > 0 && (progress || q.unsent.bytes == 0) {
		q.unsent.since = q.shared.clock.Add(1)
	}
	if held != q.unsent.bytes {
		q.shared.bytes.Add(int64(held - q.unsent.bytes))
		q.unsent.bytes = held
	}
}

// setUnfinished updates the unfinished frames' part of the backlog. A closed queue has no part.
func (q *Queue) setUnfinished(h holding) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.shared.bytes.Add(int64(h.bytes - q.unfinished.bytes))
		q.unfinished = h
	}
}

// held returns the link's part of the backlog, which is empty for a member. q is nil if the link is down.
func (q *Queue) held() holding {
	if q == nil {
		return holding{}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.unsent.plus(q.unfinished)
}

// shed ends the links of the clients that have stalled for longest, until a quarter of the limit is free. If it refused
// frames instead, stalled clients could keep the whole budget from the others. The caller holds backlog.shedding.
func (t *Table[P]) shed() {
	if !t.backlog.exceeded() {
		return // the previous caller has freed enough
	}
	type holder struct {
		entry P
		queue *Queue
		since uint64
	}
	var list []holder
	t.RLock()
	for _, entry := range t.Peers {
		q := entry.Queue()
		if h := q.held(); h.bytes > 0 {
			list = append(list, holder{entry, q, h.since})
		}
	}
	t.RUnlock()
	slices.SortFunc(list, func(a, b holder) int { return cmp.Compare(a.since, b.since) })
	for _, h := range list {
		if t.backlog.bytes.Load() <= t.backlog.limit/4*3 {
			return
		}
		if h.queue.held().bytes > 0 { // otherwise the link has caught up, or has ended and may have a successor
			h.entry.End(transport.ReasonStalled)
		}
	}
}

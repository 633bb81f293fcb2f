// Package links holds the code that all transports share: the table of peers, admission and eviction of clients, the
// bounded send queues and the counters of a link. It starts no goroutines.
package links

import (
	"sync"

	"github.com/twothirds-bft/twothirds/transport"
)

// SliceBytes is the number of bytes of each class that one Take returns at most. It bounds the bulk data that a control
// frame waits for (spec D2).
const SliceBytes = 64 << 10

// Verdict is the result of Put.
type Verdict uint8

// The verdicts.
const (
	Queued     Verdict = iota
	Superseded         // queued in place of an older frame of its slot, which is dropped
	Full               // dropped: the queue has reached its limit of bytes or frames
	Closed             // dropped: the link is down
)

// Slice is the part Frame[From:To] of a frame. It has at most SliceBytes.
type Slice struct {
	Class    transport.Class // or Urgent
	Frame    []byte
	From, To int
}

// Last reports whether the slice completes its frame.
func (s Slice) Last() bool { return s.To == len(s.Frame) }

// Queue holds the frames to be written to one peer. It has one bounded FIFO queue per class, one for urgent bulk frames
// and one for those that yield. Each link has its own Queue. Any number of goroutines may call Put.
//
// Only the queue's owner may call Take and Release. The first owner is the creator. An owner that finds the queue empty
// gives it up, and the next Put or Claim finds a new one.
type Queue struct {
	mu       sync.Mutex
	fifos    [4]fifo // by class, then Urgent and yielding
	owed     int     // urgent bytes that may be taken before the next other bulk data
	limit    limits
	closed   bool
	unowned  bool
	noUrgent bool
	ready    Signal // nil after OnReady
	onReady  func(frameBytes int)

	shared             *backlog // nil unless the queue leads to a client
	writing            int      // bytes of the last Take, which the owner holds until it calls Take or Release again
	unsent, unfinished holding  // the link's parts of shared.bytes
}

const (
	// Urgent is the class of the slices of urgent bulk frames, which may alternate with those of other bulk frames.
	Urgent = transport.Bulk + 1
	// yielding is the index of the queue for bulk frames that yield.
	yielding = Urgent + 1
	// urgentWeight is the number of urgent bytes for each other byte of bulk data, while both wait (spec P5).
	urgentWeight = 7
)

type limits struct{ bytes, frames int }

// NewQueue makes a queue that holds bytesMax bytes and framesMax frames in each FIFO queue.
func NewQueue(bytesMax, framesMax int) *Queue {
	return &Queue{limit: limits{bytesMax, framesMax}, ready: NewSignal()}
}

// OnReady makes Put call f where it would signal Ready. f becomes the queue's owner, must not block, and gives the
// queue up with Release. OnReady must be called before the queue is shared.
func (q *Queue) OnReady(f func(frameBytes int)) { q.ready, q.onReady = nil, f }

// IgnoreUrgent makes urgent frames ordinary bulk frames, for a peer that cannot read their slices. It must be called
// before the queue is shared.
func (q *Queue) IgnoreUrgent() { q.noUrgent = true }

// Put queues a frame, or returns the reason why it did not. It never waits for the queue to drain.
func (q *Queue) Put(f transport.Frame) Verdict {
	at := f.Class
	if f.Yields && at == transport.Bulk {
		at = yielding
	} else if f.Urgent && at == transport.Bulk && !q.noUrgent {
		at = Urgent
	}
	q.mu.Lock()
	if q.closed {
		q.mu.Unlock()
		return Closed
	}
	verdict := q.fifos[at].enqueue(f, q.limit)
	q.account(false)
	wake := q.unowned && verdict == Queued
	if wake {
		q.unowned = false
	}
	q.mu.Unlock()
	if wake && q.onReady != nil {
		q.onReady(len(f.Data))
	} else if wake {
		q.ready.Raise()
	}
	return verdict
}

// Take appends up to SliceBytes of control and then up to SliceBytes of bulk to batch. If nothing is queued it returns
// batch unchanged and, unless OnReady was called, gives the queue up.
func (q *Queue) Take(batch []Slice) []Slice {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range q.fifos {
		q.fifos[i].dropObsolete()
	}
	taken := len(batch)
	batch = q.fifos[transport.Control].takeSlices(transport.Control, batch)
	batch = q.takeBulk(batch)
	q.writing = 0
	for _, s := range batch[taken:] {
		q.writing += s.To - s.From
	}
	q.account(true)
	q.unowned = len(batch) == taken && q.onReady == nil
	return batch
}

// takeBulk appends slices from one of the queues of bulk frames.
func (q *Queue) takeBulk(batch []Slice) []Slice {
	bulk := &q.fifos[transport.Bulk]
	// Slices of two frames of a class never alternate.
	if last := &q.fifos[yielding]; bulk.len()+q.fifos[Urgent].len() == 0 || last.headTaken > 0 {
		bulk = last
	}
	if urgent := &q.fifos[Urgent]; urgent.len() > 0 && (q.owed > 0 || bulk.len() == 0) {
		before := urgent.bytes
		batch = urgent.takeSlices(Urgent, batch)
		q.owed = max(q.owed-(before-urgent.bytes), 0)
		return batch
	}
	before := bulk.bytes
	batch = bulk.takeSlices(transport.Bulk, batch)
	q.owed = urgentWeight * (before - bulk.bytes)
	return batch
}

// Release gives the queue up if it is empty, and reports whether it was.
func (q *Queue) Release() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.writing = 0
	q.account(false)
	q.unowned = q.fifos[0].len()+q.fifos[1].len()+q.fifos[2].len()+q.fifos[3].len() == 0
	return q.unowned
}

// Claim makes the caller the owner of a queue that has none, and reports whether it did.
func (q *Queue) Claim() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	claimed := q.unowned
	q.unowned = false
	return claimed
}

// Ready returns a channel that is signalled when a frame is queued after a Take that found none. Spurious signals are
// possible.
func (q *Queue) Ready() <-chan struct{} { return q.ready }

// forClient makes the queue count towards a backlog, and free all but the smallest ring whenever it becomes empty, as
// thousands of clients need.
func (q *Queue) forClient(shared *backlog) *Queue {
	q.shared = shared
	for i := range q.fifos {
		q.fifos[i].frugal = true
	}
	return q
}

// Queued returns the bytes and frames in the queue. A frame counts until its last slice is taken.
func (q *Queue) Queued() (bytes, frames int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range q.fifos {
		bytes += q.fifos[i].bytes
		frames += q.fifos[i].len()
	}
	return bytes, frames
}

// Close discards the queued frames and returns their number. Later Puts return Closed, and the link no longer counts
// towards the backlog.
func (q *Queue) Close() (frames int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range q.fifos {
		frames += q.fifos[i].len()
	}
	q.fifos = [4]fifo{}
	q.closed = true
	if q.shared != nil {
		q.shared.bytes.Add(-int64(q.unsent.bytes + q.unfinished.bytes))
	}
	q.writing, q.unsent, q.unfinished = 0, holding{}, holding{}
	return frames
}

package links

import "github.com/twothirds-bft/twothirds/transport"

// fifo is the queue of one class: a ring buffer of frames addressed by absolute position, so that a slot's entry stays
// valid while earlier frames leave.
type fifo struct {
	ring      []entry           // length zero or a power of two; position p is stored at p mod length
	head      uint64            // position of the oldest frame
	tail      uint64            // position of the next frame
	slots     map[uint64]uint64 // position of each slot's frame
	headTaken int               // bytes of the oldest frame that have already been taken
	bytes     int               // bytes queued and not taken
	frugal    bool              // keep no more than ringMin while empty
}

type entry struct {
	data     []byte
	slot     uint64
	obsolete <-chan struct{}
}

func (e *entry) isObsolete() bool {
	select {
	case <-e.obsolete:
		return true
	default:
		return false
	}
}

const (
	ringMin     = 8   // the first ring that a fifo allocates
	idleRingMax = 256 // the largest ring that an empty fifo keeps allocated
)

func (q *fifo) len() int                  { return int(q.tail - q.head) }
func (q *fifo) at(p uint64) *entry        { return &q.ring[p&uint64(len(q.ring)-1)] }
func (q *fifo) fits(n int, l limits) bool { return q.bytes+n <= l.bytes }

func (q *fifo) enqueue(f transport.Frame, l limits) Verdict {
	if f.Slot != 0 {
		if p, ok := q.slots[f.Slot]; ok {
			return q.supersede(p, f, l)
		}
	}
	if !q.fits(len(f.Data), l) || q.len() >= l.frames {
		return Full
	}
	if q.len() == len(q.ring) {
		q.grow()
	}
	if f.Slot != 0 {
		if q.slots == nil {
			q.slots = make(map[uint64]uint64)
		}
		q.slots[f.Slot] = q.tail
	}
	*q.at(q.tail) = entry{data: f.Data, slot: f.Slot, obsolete: f.Obsolete}
	q.tail++
	q.bytes += len(f.Data)
	return Queued
}

// supersede replaces the older frame of f's slot, which is at position p (spec D1). If that would exceed the byte
// limit, f is dropped instead.
func (q *fifo) supersede(p uint64, f transport.Frame, l limits) Verdict {
	old := q.at(p)
	if !q.fits(len(f.Data)-len(old.data), l) {
		return Full
	}
	q.bytes += len(f.Data) - len(old.data)
	old.data, old.obsolete = f.Data, f.Obsolete
	return Superseded
}

// dropObsolete removes the obsolete frames at the head of the queue.
func (q *fifo) dropObsolete() {
	for ; q.len() > 0 && q.headTaken == 0 && q.at(q.head).isObsolete(); q.head++ {
		head := q.at(q.head)
		delete(q.slots, head.slot)
		q.bytes -= len(head.data)
		*head = entry{}
	}
}

// takeSlices appends slices of up to SliceBytes in total to batch. Only the first frame may be split. A later frame
// that does not fit, or is obsolete, waits for the next call.
func (q *fifo) takeSlices(class transport.Class, batch []Slice) []Slice {
	for left := SliceBytes; q.len() > 0; {
		head := q.at(q.head)
		size := len(head.data) - q.headTaken
		if left < SliceBytes && (size > left || head.isObsolete()) {
			break
		}
		if head.slot != 0 {
			delete(q.slots, head.slot) // a frame that is partly sent cannot be replaced
			head.slot = 0
		}
		s := Slice{Class: class, Frame: head.data, From: q.headTaken, To: q.headTaken + min(size, left)}
		batch = append(batch, s)
		left -= s.To - s.From
		q.bytes -= s.To - s.From
		q.headTaken = s.To
		if !s.Last() {
			break
		}
		q.headTaken = 0
		*head = entry{}
		q.head++
	}
	if q.len() == 0 && (len(q.ring) > idleRingMax || q.frugal && len(q.ring) > ringMin) {
		q.ring = nil
	}
	return batch
}

func (q *fifo) grow() {
	old := *q
	q.ring = make([]entry, max(ringMin, 2*len(old.ring)))
	for p := old.head; p != old.tail; p++ {
		*q.at(p) = *old.at(p)
	}
}

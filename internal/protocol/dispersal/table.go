package dispersal

import (
	"maps"
	"slices"

	"github.com/klauspost/reedsolomon"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Window says which pieces matter to a replica (spec P4).
type Window struct {
	Members *message.Members
	Self    int          // the replica's index among the members
	View    message.View // entered
	Held    message.Seq  // no body up to here is needed
	High    message.Seq  // bodies up to here are decoded
	Ahead   message.Seq  // pieces up to here are kept, because the primary's window may move first
	Bytes   int          // bounds the total size of the bodies of which one sender's pieces are kept, and see Decided
}

// Work is what a replica has to do for the pieces that it has received.
type Work struct {
	Forward []Send
	Decode  []*Job
	// Equivocated says that the primary of the entered view has given correct backups different roots for one block.
	Equivocated bool
}

// Table collects the pieces that one replica receives. The zero value is ready for [Table.Move]. A Table is not safe
// for concurrent use.
type Table struct {
	window  Window
	code    Code                // of the entered view
	encoder reedsolomon.Encoder // likewise; nil until it is needed
	slots   map[message.Seq]*slot
	charged []int // by sender: what counts against Window.Bytes
	relayed seen  // the seqs of the entered view whose piece was forwarded
	unpaid  int   // the size of their bodies, less what decisions have paid for
	work    Work
}

type slot struct {
	by      []*message.Piece // by sender, of the entered view or a later one
	decoded bool             // in the entered view
}

// seen is a set of seqs in constant space. All that lie 64 or more below the highest count as members.
type seen struct {
	highest message.Seq
	bits    uint64
}

// add reports whether s is new.
func (x *seen) add(s message.Seq) bool {
	if s > x.highest {
		x.highest, x.bits = s, x.bits<<(s-x.highest)
	}
	old := x.bits
	x.bits |= 1 << (x.highest - s)
	return x.bits != old
}

// Move sets the window. It drops the pieces that no longer matter, and handles those that have waited for the window.
func (t *Table) Move(w Window) {
	old := t.window
	if w == old {
		return
	}
	if w.Members != old.Members {
		*t = Table{slots: map[message.Seq]*slot{}, charged: make([]int, w.Members.Len())}
	}
	entered := w.Members != old.Members || w.View != old.View
	t.window = w
	if entered {
		t.code, t.encoder, t.relayed, t.unpaid, t.work = CodeOf(w.Members, w.View), nil, seen{}, 0, Work{}
	}
	if len(t.slots) == 0 {
		return
	}
	for _, s := range slices.Sorted(maps.Keys(t.slots)) {
		x := t.slots[s]
		switch {
		case s <= w.Held:
			t.release(x, ^message.View(0))
			delete(t.slots, s)
		case entered:
			t.release(x, w.View-1)
			x.decoded = false
			fallthrough
		case s > old.High && s <= w.High:
			for from := range x.by {
				t.examine(x, from)
			}
		}
	}
}

// release drops a slot's pieces of the views up to v.
func (t *Table) release(x *slot, v message.View) {
	for from, p := range x.by {
		if p != nil && p.View <= v {
			t.charged[from] -= int(p.Size)
			x.by[from] = nil
		}
	}
}

// Add takes a validated piece from a member. It ignores one that is misplaced, repeated or beyond the bounds.
func (t *Table) Add(sender message.ReplicaID, p *message.Piece) {
	w := &t.window
	from := w.Members.Index(sender)
	if p.Epoch != w.Members.Epoch() || p.View < w.View || !t.fits(from, p) {
		return
	}
	t.relay(from, p) // the others may need the piece, even if this replica is ahead of it or far behind
	if p.Seq <= w.Held || p.Seq > w.Ahead || t.charged[from]+int(p.Size) > w.Bytes {
		return
	}
	x := t.slots[p.Seq]
	if x == nil {
		x = &slot{by: make([]*message.Piece, w.Members.Len())}
		t.slots[p.Seq] = x
	}
	old := x.by[from]
	if x.decoded && p.View == w.View || old != nil && old.View >= p.View {
		return
	}
	if old != nil {
		t.charged[from] -= int(old.Size)
	}
	t.charged[from] += int(p.Size)
	x.by[from] = p
	t.examine(x, from)
}

// fits reports whether a piece has the right length, and is the sender's own or, from the primary, this replica's.
func (t *Table) fits(from int, p *message.Piece) bool {
	w, c, owner := &t.window, t.code, from
	if p.View != w.View {
		c = CodeOf(w.Members, p.View)
	}
	if from == c.primary {
		owner = w.Self
	}
	return c.Usable() && w.Self != c.primary && from != w.Self && c.member(int(p.Index)) == owner && len(p.Data) == c.dataBytes(int(p.Size))
}

// relay forwards the first piece for each seq from the primary of the entered view. Nobody depends on an observer's.
func (t *Table) relay(from int, p *message.Piece) {
	w := &t.window
	if from == t.code.primary && p.View == w.View && w.Members.At(w.Self).Power > 0 && t.unpaid < w.Bytes && t.relayed.add(p.Seq) {
		t.unpaid += int(p.Size)
		t.work.Forward = append(t.work.Forward, Send{Piece: p})
	}
}

// Decided reports the payload bytes of a decided block. Forwarding multiplies what the primary sends, so it may be only
// Window.Bytes ahead of the decisions. They count twice, which makes up for blocks that a replica has skipped (spec
// P4).
func (t *Table) Decided(bytes int) { t.unpaid = max(t.unpaid-2*bytes, 0) }

// examine acts on a sender's piece in a slot. A root is known to be the primary's if it came from the primary or from a
// weak quorum of relays, so faulty relays can neither cause a decoding nor get a correct primary blamed (spec P3).
func (t *Table) examine(x *slot, from int) {
	w, p := &t.window, x.by[from]
	if p == nil || p.View != w.View {
		return
	}
	own, weak := x.by[t.code.primary], w.Members.Quorums().Weak()
	if own != nil && own.View == w.View {
		t.relay(t.code.primary, own) // it may have come before its view
		if _, _, others := t.tally(x, own); others >= weak {
			t.work.Equivocated = true
		}
	}
	if count, power, _ := t.tally(x, p); count < t.code.Needed || p.Seq > w.High || power < weak && !matches(own, p) {
		return
	}
	if t.encoder == nil {
		t.encoder = t.code.encoder()
	}
	t.work.Decode = append(t.work.Decode, &Job{
		Epoch: p.Epoch, View: p.View, Seq: p.Seq, Primary: w.Members.Primary(p.View), Size: int(p.Size),
		code: t.code, encoder: t.encoder, pieces: slices.DeleteFunc(slices.Clone(x.by), func(q *message.Piece) bool { return !matches(q, p) }),
	})
	x.decoded = true
	t.release(x, w.View)
}

// matches reports whether q, which may be nil, belongs to the same encoding as p.
func matches(q, p *message.Piece) bool {
	return q != nil && q.View == p.View && q.Size == p.Size && q.Root == p.Root
}

// tally returns the number and the power of the senders whose pieces match p, and the power of the others in its view.
func (t *Table) tally(x *slot, p *message.Piece) (count int, power, others uint64) {
	sys := t.window.Members.Quorums()
	for from, q := range x.by {
		if matches(q, p) {
			count, power = count+1, power+sys.Power(from)
		} else if q != nil && q.View == p.View {
			others += sys.Power(from)
		}
	}
	return count, power, others
}

// Take returns the work that has arisen since the last call. wants reports whether the member with an index can use a
// piece of a block.
func (t *Table) Take(wants func(member int, s message.Seq) bool) Work {
	work, w := t.work, &t.window
	t.work = Work{}
	for k := range work.Forward {
		f, n := &work.Forward[k], w.Members.Len()
		for step := 1; step < n; step++ { // each relay begins with another receiver
			if i := (w.Self + step) % n; i != t.code.primary && wants(i, f.Piece.Seq) {
				f.To = append(f.To, w.Members.At(i).ID)
			}
		}
	}
	return work
}

// Bytes returns the length of the data of all pieces that are kept.
func (t *Table) Bytes() (n int) {
	for _, x := range t.slots { // order: a sum
		for _, p := range x.by {
			if p != nil {
				n += len(p.Data)
			}
		}
	}
	return n
}

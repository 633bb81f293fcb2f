package session

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ReplyOverhead is how many bytes a cached reply counts in addition to its result, about its use of memory.
const ReplyOverhead = 128

// Reply is the cached outcome of an executed request, with which a repeated request is answered (spec X2).
type Reply struct {
	Seq    message.Seq         // of the block in which it was executed
	Type   message.RequestType // of that request
	Result []byte              // read-only; stays valid after the table has dropped it

	// The remaining fields are local to this process. They are not replicated, and are in neither digests nor
	// snapshots.

	Request message.Digest  // zero if it is not known
	Signed  *message.Result // nil if no client has asked for it (spec X3)
}

// cached is a Reply in the table, with its number.
type cached struct {
	number uint64
	Reply
	digest message.Digest // of Result, zero until Digest needs it
	inline [24]byte       // memory for a short Result
}

// newCached copies the result. Short results, which are common, need no allocation of their own.
func newCached(number uint64, r Reply) *cached {
	c := &cached{number: number, Reply: r}
	if r.Result != nil {
		c.Result = append(c.inline[:0], r.Result...)
	}
	return c
}

func (c *cached) size() int { return ReplyOverhead + len(c.Result) }

// Store caches the reply to an executed number. The table keeps a copy of the result. From level 1 on the result is
// part of the next two checkpoints even if it is not cached (spec C9).
//
// Store ignores a reply that no client can request any more, because the session has ended or Awaited has passed the
// number. So replies may be stored one by one or after the whole block. All replicas must store them in the same order
// between the same Apply calls, since Store applies the bound on bytes. It panics if the number was not executed or
// already has a reply, or if the session executed nothing in that block. A mirror stores nothing.
func (t *Table) Store(id message.SessionID, number uint64, r Reply) {
	if t.cfg.Replies && t.level > 0 {
		t.hasher.extend(&t.results.current, &r)
	}
	s := t.live(id)
	if !t.cfg.Replies || s == nil || number < s.awaited {
		return
	}
	t.recent = s
	if !s.done(number) || r.Seq < s.id.Seq || r.Seq > s.used.Seq {
		panic(fmt.Sprintf("session: reply to number %d of %v, not executed in block %d", number, id, r.Seq))
	}
	if len(r.Result) > t.cfg.ReplyBytes-ReplyOverhead {
		return
	}
	if !s.replies.insert(newCached(number, r)) {
		panic(fmt.Sprintf("session: second reply to number %d of %v", number, id))
	}
	t.markDirty(s)
	t.replyBytes += ReplyOverhead + len(r.Result)
	if t.replyBytes > t.cfg.ReplyBytes {
		t.trimReplies()
	}
}

// Recent yields the cached replies with their session ids and numbers: the most recently used session first, and within
// a session the highest number first.
func (t *Table) Recent() iter.Seq2[message.SessionID, Answer] {
	return func(yield func(message.SessionID, Answer) bool) {
		for s := t.lru.prev; s != &t.lru; s = s.prev {
			for _, c := range slices.Backward(s.replies.live()) {
				if !yield(s.id, Answer{Number: c.number, Reply: c.Reply}) {
					return
				}
			}
		}
	}
}

// Answer is a cached reply with its number.
type Answer struct {
	Number uint64
	Reply
}

// trimReplies drops replies until 7/8 of ReplyBytes is left. It limits all sessions to the same number of bytes, so
// only those with the most lose replies, and no client can displace the replies of one that has few (spec D1). The
// limit alone decides what each session loses, so the order of sessions does not matter. Since an eighth is freed each
// time, the cost of visiting all sessions is rare.
func (t *Table) trimReplies() {
	limit := t.replyLimit(0)
	for _, s := range t.slots {
		if freed := s.replies.dropDownTo(limit); freed > 0 {
			t.replyBytes -= freed
			t.markDirty(s)
		}
	}
}

// replyLimit returns how many bytes trimReplies would leave to a session, if a further session had extra bytes.
func (t *Table) replyLimit(extra int) int {
	t.replySizes = append(t.replySizes[:0], extra)
	for _, s := range t.slots {
		t.replySizes = append(t.replySizes, s.replies.bytes)
	}
	return fairShare(t.replySizes, t.cfg.ReplyBytes-t.cfg.ReplyBytes/8)
}

// ReplyRoom returns how many bytes of replies a further session could have cached without losing any (spec X14). It
// visits all sessions.
func (t *Table) ReplyRoom() int { return t.replyLimit(math.MaxInt) }

// CachedBytes returns the bytes that the cached replies of a session count for, or 0 if it is not live.
func (t *Table) CachedBytes(id message.SessionID) int {
	s := t.live(id)
	if s == nil {
		return 0
	}
	return s.replies.bytes
}

// fairShare returns the largest limit such that the sum of min(h, limit) over all h in held is at most budget. It sorts
// held.
func fairShare(held []int, budget int) int {
	slices.Sort(held)
	for i, h := range held {
		if limit := budget / (len(held) - i); h > limit {
			return limit
		}
		budget -= h
	}
	return math.MaxInt
}

// reply returns the cached reply to a number, if there is one.
func (s *session) reply(number uint64) (Reply, bool) {
	live := s.replies.live()
	i, ok := findReply(live, number)
	if !ok {
		return Reply{}, false
	}
	return live[i].Reply, true
}

// replies are one session's cached replies, sorted by number. Numbers arrive in nearly ascending order and are dropped
// from the low end, so a slice with an offset makes both cheap. If a client uses another order, an insertion moves up
// to 8 bytes for each number of its window.
type replies struct {
	list  []*cached
	head  int // list[:head] is dropped and nil
	bytes int // of live()
}

func (q *replies) live() []*cached { return q.list[q.head:] }

func findReply(live []*cached, number uint64) (int, bool) {
	return slices.BinarySearchFunc(live, number, func(c *cached, n uint64) int { return cmp.Compare(c.number, n) })
}

// insert inserts c and reports whether its number was not there before.
func (q *replies) insert(c *cached) bool {
	i, ok := findReply(q.live(), c.number)
	if ok {
		return false
	}
	q.list = slices.Insert(q.list, q.head+i, c)
	q.bytes += c.size()
	return true
}

// dropBelow drops the replies to numbers below n and returns their bytes.
func (q *replies) dropBelow(n uint64) (freed int) {
	k := 0
	for live := q.live(); k < len(live) && live[k].number < n; k++ {
		freed += live[k].size()
	}
	q.drop(k, freed)
	return freed
}

// dropDownTo drops replies, lowest number first, until at most limit bytes are left. It returns the bytes dropped.
func (q *replies) dropDownTo(limit int) (freed int) {
	k := 0
	for live := q.live(); q.bytes-freed > limit; k++ {
		freed += live[k].size()
	}
	q.drop(k, freed)
	return freed
}

// drop drops the first k replies. It moves the others down once the unused part is as long as they are, or to a smaller
// array if most of this one is unused. Both cost O(1) per dropped reply.
func (q *replies) drop(k, freed int) {
	const spare = 32 // a capacity that is not worth reducing
	clear(q.list[q.head : q.head+k])
	q.head += k
	q.bytes -= freed
	live := q.live()
	switch {
	case cap(q.list) > spare && len(live) < cap(q.list)/4:
		q.list, q.head = append(make([]*cached, 0, 2*len(live)), live...), 0
	case k > 0 && q.head >= len(live):
		n := copy(q.list, live)
		clear(q.list[n:])
		q.list, q.head = q.list[:n], 0
	}
}

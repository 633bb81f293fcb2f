package reads

import (
	"bytes"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Config describes a Reader.
type Config struct {
	Cluster message.Digest
	Members *message.Members
	Key     message.PublicKey // of the client
	// Home is the member whose result of an ordered query suffices (spec H5), or zero.
	Home message.PublicKey
	// FirstID is the ID of the first message, and later ones count up. It must be random, or differ otherwise from the
	// IDs that the client's key has used before (see message.Read).
	FirstID uint64
	// QueryBytes bounds the queries in one message, with 4 extra bytes each. No single query may be longer.
	QueryBytes int
	// Operations says that the driver has an equivalent operation for each query (spec Q3).
	Operations bool
	// Timeout returns how long to wait for members that do not answer, after some number of transmissions.
	Timeout func(tries int) clock.Duration
	// Ended is called once for each read, when it has an outcome. It must not call the Reader.
	Ended func(*Read)
}

// Stats counts what a Reader has done.
type Stats struct {
	Answered uint64 // reads that were answered without ordering
	Ordered  uint64 // reads that were handed to the driver to be ordered
	Messages uint64 // READs, each counted once however many members it was sent to
}

// Reader holds the reads of a client. It sends them in batches and compares the answers. If a round of answers does not
// settle a read, it begins another, or has the driver order the query (spec Q1, Q3, Q5 to Q7).
//
// The driver calls Output after any other method, and at the time that the last Output has named. Members are
// identified by their index.
type Reader struct {
	cfg     Config
	members *message.Members
	reports []report // by member
	lanes   [laneCount]lane
	nextID  uint64
	seen    message.Seq
	bytes   int // moving average of the length of an answer
	policy  policy
	resume  clock.Instant // no read is ordered before it
	stats   Stats

	ranking  []int          // see hashes.go
	hadLong  bool           // some accepted answer was long
	sparing  int            // counts the rounds that had spares
	slowest  clock.Duration // the longest time that a weak quorum has lately taken in those rounds
	ordering int            // Orderings that have not ended
}

// report is what a member has said about itself.
type report struct {
	executed message.Seq
	orders   bool
}

// The lanes. Reads that need a quorum or signatures must not hold up the others.
const (
	linearizableLane = iota
	staleLane
	certifiedLane // the first of one for each topic
	eventsLane    = certifiedLane + int(message.TopicEvents)
	laneCount     = eventsLane + 1
)

// lane holds the reads of one kind.
type lane struct {
	queue    []*Read
	batches  []*batch // in flight
	trust    *trust   // for reads without From
	canceled int      // reads in queue that have ended, or more
}

// batchesMax is how many batches of a lane may be in flight. Further reads wait, and then share a message. Up to
// slowBatchesMax that seem to have a slow query do not count.
const (
	batchesMax     = 8
	slowBatchesMax = 16
)

// A read that waits for another round behind queueShort others keeps only the hashes of long answers. Otherwise the
// memory for long answers that differ would grow with the number of reads.
const queueShort = 64

// New returns a Reader without reads.
func New(cfg Config) *Reader {
	r := &Reader{cfg: cfg, nextID: cfg.FirstID}
	r.SetMembers(cfg.Members)
	return r
}

// Stats returns the counters.
func (r *Reader) Stats() Stats { return r.stats }

// Seen returns a block that a correct replica has executed, and that is at or above the state of every accepted answer.
func (r *Reader) Seen() message.Seq { return r.seen }

// Submit begins a read, which must be a new one. It may end at once.
func (r *Reader) Submit(x *Read, now clock.Instant) {
	x.heard = x.inline[:0]
	if x.Certification != nil {
		x.Certification.query = message.ReadDigest(x.Query)
	}
	if how := r.fallback(now); x.plain() && how != Open && r.policy.ordering {
		if r.policy.probes(now) {
			r.enqueue(&Read{Query: bytes.Clone(x.Query), probe: true})
		}
		r.end(x, how)
		return
	}
	r.enqueue(x)
}

func (r *Reader) enqueue(x *Read) {
	l := r.laneOf(x)
	if len(l.queue) >= queueShort && len(x.heard) > 0 {
		x.dropBodies()
	}
	x.batch, l.queue = nil, append(l.queue, x)
}

func (r *Reader) laneOf(x *Read) *lane {
	switch {
	case x.Certification != nil:
		return &r.lanes[certifiedLane+int(x.Certification.Topic)]
	case x.Stale:
		return &r.lanes[staleLane]
	}
	return &r.lanes[linearizableLane]
}

func (r *Reader) newID() uint64 {
	r.nextID++
	return r.nextID - 1
}

// Cancel ends a read unless it has ended already. The Reader no longer uses its query afterwards.
func (r *Reader) Cancel(x *Read) {
	if x.outcome != Open {
		return
	}
	r.end(x, Canceled)
	if x.batch == nil {
		l := r.laneOf(x) // end leaves it in the queue, which must not grow while nothing is answered
		l.canceled++
		if l.canceled > len(l.queue)/2 {
			l.queue, l.canceled = slices.DeleteFunc(l.queue, func(y *Read) bool { return y.outcome != Open }), 0
		}
	}
}

// Obstacle is why reads have not ended.
type Obstacle uint8

// The obstacles.
const (
	NoObstacle   Obstacle = iota // they have not had much time
	Silence                      // too few members have answered within a timeout
	Disagreement                 // too few members have given the same answer in several rounds
)

// Obstacle returns why some of the given reads have not ended.
func (*Reader) Obstacle(list []Read) Obstacle {
	for i := range list {
		switch x := &list[i]; {
		case x.outcome != Open:
		case x.batch != nil && x.batch.tries > 1:
			return Silence
		case x.rounds > 1:
			return Disagreement
		}
	}
	return NoObstacle
}

func (r *Reader) end(x *Read, how Outcome) {
	x.outcome = how
	x.forgetAnswers()
	if x.batch != nil {
		x.batch.open--
	}
	switch {
	case x.probe:
		r.policy.probing = false
		return
	case how == Answered:
		r.stats.Answered++
	case how == Order, how == Operation:
		r.stats.Ordered++
	}
	r.cfg.Ended(x)
}

// SuspendOrdering makes reads repeat their rounds until a time, because the driver cannot order them (spec Q3).
func (r *Reader) SuspendOrdering(until clock.Instant) { r.resume = until }

// fallback returns how a query can be ordered, or Open if it cannot (spec Q3).
func (r *Reader) fallback(now clock.Instant) Outcome {
	if now.Before(r.resume) {
		return Open
	}
	power := uint64(0)
	for i := range r.reports {
		if r.reports[i].orders {
			power += r.members.At(i).Power
		}
	}
	switch {
	case power >= r.members.Quorums().Weak():
		return Order
	case r.cfg.Operations:
		return Operation
	}
	return Open
}

// SetMembers passes to the members of a later epoch. The answers so far are discarded, and all reads begin again (spec
// Q2).
func (r *Reader) SetMembers(members *message.Members) {
	r.members, r.reports = members, make([]report, members.Len())
	r.ranking = newRanking(members.Len(), r.cfg.FirstID)
	for i := range r.lanes {
		l := &r.lanes[i]
		for _, b := range l.batches {
			l.queue = append(l.queue, b.reads...)
		}
		for _, x := range l.queue {
			x.batch, x.heard, x.rounds = nil, x.heard[:0], 0
		}
		l.batches = nil
		l.trust, _ = trustIn(members, &Read{Stale: i == staleLane || i == eventsLane})
	}
}

// Hear counts the answers from a member's authenticated link. It keeps m. If m has signatures, the driver must first
// verify them with Expect.
func (r *Reader) Hear(member int, m *message.Answers, now clock.Instant) {
	report := &r.reports[member]
	report.executed, report.orders = max(report.executed, m.Seq), m.Ordered
	b := r.awaiting(member, m)
	if b == nil {
		return
	}
	b.responded(member, len(m.List), r.members.At(member).Key == r.cfg.Home, now)
	if b.sparing {
		r.timeSpares(b, b.trust.weight[member], now)
	}
	for i, answer := range m.List {
		if x := b.reads[i]; x.outcome == Open && len(answer) > 0 && m.Seq >= x.AtLeast {
			answer = x.note(member, m, i)
			if b.weight >= b.trust.needed || x.rounds > 0 {
				r.accept(x, answer)
			}
		}
	}
}

// awaiting returns the batch for which a member's message counts, or nil.
func (r *Reader) awaiting(member int, m *message.Answers) *batch {
	b := r.find(m.ID)
	if b == nil || !b.awaits[member] || len(m.List) > len(b.reads) {
		return nil
	}
	signatures := 0
	if b.certified() {
		signatures = len(m.List)
	}
	if len(m.Sigs) != signatures {
		return nil
	}
	return b
}

func (r *Reader) find(id uint64) *batch {
	for i := range r.lanes {
		for _, b := range r.lanes[i].batches {
			if b.id == id {
				return b
			}
		}
	}
	return nil
}

// accept ends a read if enough members have given an abridged answer. Later stale reads must not go back behind that answer, and
// must not wait for a block that a faulty member has made up. So the block is known to be executed first (spec Q5).
func (r *Reader) accept(x *Read, answer []byte) {
	t := x.batch.trust
	if x.refusesRange(answer) { // a weak quorum of the others may still sign it (spec W9)
		t = r.lanes[linearizableLane].trust
	}
	seq, ok := t.agreed(x, answer)
	if !ok || seq > max(r.seen, x.AtLeast) && !t.vouches(r.reports, seq) {
		return
	}
	whole := x.whole(answer)
	if whole == nil {
		x.lacksBody = true
		return
	}
	r.seen = max(r.seen, seq)
	r.bytes += (len(whole) - r.bytes) / 4
	r.hadLong = r.hadLong || isHash(answer)
	r.demoteReplaced(x.batch, x, answer)
	x.answer = bytes.Clone(whole) // a faulty member may have sent it in a frame of megabytes
	if x.Certification != nil {
		r.collectVotes(x, answer)
	}
	how := Answered
	if x.plain() {
		if r.cfg.Operations && NeedsOperation(answer) {
			how = Operation
		}
		r.policy.note(how == Answered)
	}
	r.end(x, how)
}

// LinkUp records that the link to a member has come up. Messages on earlier links are lost.
func (r *Reader) LinkUp(member int) {
	for i := range r.lanes {
		for _, b := range r.lanes[i].batches {
			if b.awaits[member] && !b.ordered && !slices.Contains(b.unsent, member) {
				b.unsent = append(b.unsent, member)
			}
		}
	}
}

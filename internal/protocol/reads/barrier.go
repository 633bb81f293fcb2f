package reads

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// RoundPause is the least average time between two rounds of a Barrier. The members' allowance for its questions is larger
	// (spec D6).
	RoundPause = 100 * clock.Microsecond
	// RoundBurst is by how much the rounds may be ahead of that pace.
	RoundBurst = 100 * clock.Millisecond

	// barrierPatience is the time after which a question counts as unanswered, and a round also orders a request.
	barrierPatience = 200 * clock.Millisecond
	// questionDoublings bounds the pause between unanswered questions at about 25 seconds.
	questionDoublings = 7
)

// Barrier tells a member when it has executed every block that was decided before some moment. A query of its own state is
// then linearizable (spec Q9).
//
// In a round, the member asks the voters for their read points, and waits until it has executed up to those of a quorum. A
// false low point is harmless, because the quorum includes a correct replica that has committed each decided block. A false
// high one is not awaited. Callers share the next round, and never the one in flight, whose answers may be older than they are.
//
// Points alone may never suffice. A correct member's point can be a block that only a view change would drop, and members
// of release 0.9 do not know the question. So a round that takes long also orders an empty request of queries. Its block
// follows all that were decided before the round, so its execution ends the round too.
//
// A member gets no new question until it has answered the last one, which is repeated with exponential backoff. A slow member
// thus gets no backlog, and one of release 0.9 few frames that it must refuse.
//
// The driver calls Output after any other method, and at the time that the last Output has named.
type Barrier struct {
	self    message.PublicKey
	members *message.Members
	voters  []voter // by member

	round   uint64 // the ID of the last round that has begun
	callers int    // of that round; 0 once it has ended
	next    int    // callers of the next round
	began   clock.Instant
	paid    clock.Instant // when the rounds so far would have begun without a burst

	ordering bool          // a request is in flight
	ordered  uint64        // the last round whose request was executed
	retry    clock.Instant // no request is ordered before it
}

// voter is what a Barrier knows of a member.
type voter struct {
	unanswered int           // questions since its last answer or its new link
	due        clock.Instant // when it may be asked again
	asked      uint64        // the last round in which it was asked
	heard      uint64        // the last round that it has answered
	counts     bool          // it has named a point in that round
	point      message.Seq   // the lowest of those
}

// NewBarrier returns the Barrier of the member with a key. Its rounds count up from firstID, which must be random or differ
// otherwise from the IDs of the member's earlier processes. It must be below 2^63.
func NewBarrier(self message.PublicKey, members *message.Members, firstID uint64) *Barrier {
	b := &Barrier{self: self, round: firstID}
	b.SetMembers(members)
	return b
}

// SetMembers takes the members of the newest known epoch. The points of earlier epochs are discarded (spec Q2).
func (b *Barrier) SetMembers(members *message.Members) {
	if b.members == nil || b.members.Epoch() < members.Epoch() {
		b.members = members
		b.voters = make([]voter, members.Len())
	}
}

// Join adds a caller, and returns the round whose end it must await.
func (b *Barrier) Join() (round uint64) {
	b.next++
	return b.round + 1
}

// Leave removes a caller that gives up. A round without callers ends, so that it sends nothing more.
func (b *Barrier) Leave(round uint64) {
	switch {
	case round > b.round:
		b.next--
	case round == b.round && b.callers > 0:
		b.callers--
	}
}

// LinkUp records a new link to a member, which may run another release now.
func (b *Barrier) LinkUp(member message.PublicKey) {
	if i := b.members.IndexOfKey(member); i >= 0 {
		b.voters[i].unanswered = 0
		b.voters[i].due = clock.Instant{}
	}
}

// Hear takes a read point from a member's authenticated link.
func (b *Barrier) Hear(member message.PublicKey, m *message.ReadPoint) {
	i := b.members.IndexOfKey(member)
	if i < 0 {
		return
	}
	v := &b.voters[i]
	v.unanswered = 0
	if m.ID != b.round {
		return
	}
	if v.heard != b.round {
		v.heard = b.round
		v.counts = false
	}
	if !m.Abstains && m.Epoch == b.members.Epoch() && (!v.counts || m.Seq < v.point) {
		v.counts = true
		v.point = m.Seq
	}
}

// Answer returns the answer to a member's question.
func (p Point) Answer(id uint64) *message.ReadPoint {
	return &message.ReadPoint{ID: id, Epoch: p.Epoch, Seq: p.Seq, Abstains: p.Abstains}
}

// Ordered takes the outcome of the request that a round has ordered.
func (b *Barrier) Ordered(round uint64, executed bool, now clock.Instant) {
	b.ordering = false
	if executed {
		b.ordered = round
	} else {
		b.retry = now.Add(barrierPatience)
	}
}

// Standing is what a Barrier must know of its own replica.
type Standing struct {
	Point    Point
	Executed message.Seq
	// Reached says that the executed state has reached the epoch of the members. Otherwise retired keys may have forged it, and its
	// number means nothing (spec G16).
	Reached  bool
	MayOrder bool // the feature level allows requests of queries
}

// BarrierOutput lists what the driver must do now.
type BarrierOutput struct {
	Passed uint64 // the callers of all rounds up to this one may read, unless it is 0

	Round uint64              // for Ask and Order
	Ask   []message.PublicKey // these members must get FETCH-POINT
	Order bool                // an empty request of queries must be ordered; the driver then calls Ordered
	Next  clock.Instant       // when to ask again if nothing happens until then; zero means never
}

// Output returns what the driver must do now.
func (b *Barrier) Output(now clock.Instant, s Standing) (out BarrierOutput) {
	for b.callers > 0 || b.begin(now, &out) {
		b.Hear(b.self, s.Point.Answer(b.round))
		if !s.Reached || !b.passes(s.Executed) {
			out.Round = b.round
			out.wakeAt(now.Add(barrierPatience)) // the driver need not report each change of the Standing
			b.ask(now, s.Executed, &out)
			b.order(now, s.MayOrder, &out)
			break
		}
		out.Passed = b.round
		b.callers = 0
	}
	return out
}

// begin begins the next round if a caller waits for it and the allowance permits it.
func (b *Barrier) begin(now clock.Instant, out *BarrierOutput) bool {
	if b.next == 0 {
		return false
	}
	owed := clock.Duration(0)
	if !b.paid.IsZero() {
		owed = max(b.paid.Sub(now), 0)
	}
	if owed > RoundBurst {
		out.Next = now.Add(owed - RoundBurst)
		return false
	}
	b.paid = now.Add(owed + RoundPause)
	b.round++
	b.callers = b.next
	b.next = 0
	b.began = now
	return true
}

func (b *Barrier) passes(executed message.Seq) bool {
	power := uint64(0)
	for i := range b.voters {
		if b.reached(&b.voters[i], executed) {
			power += b.members.At(i).Power
		}
	}
	return b.ordered == b.round || power >= b.members.Quorums().Quorum()
}

func (b *Barrier) reached(v *voter, executed message.Seq) bool {
	return v.heard == b.round && v.counts && v.point <= executed
}

// ask asks the voters that have answered all earlier questions, and repeats the questions that are due. A voter whose point is
// not reached is asked again too, because a view change may lower that point, and an abstention may end.
func (b *Barrier) ask(now clock.Instant, executed message.Seq, out *BarrierOutput) {
	for i := range b.voters {
		v := &b.voters[i]
		m := b.members.At(i)
		if m.Power == 0 || m.Key == b.self || b.reached(v, executed) {
			continue
		}
		// A late or false answer must not prompt a second question in one round, which the allowance does not cover (spec D6).
		if v.unanswered == 0 && v.asked != b.round || !now.Before(v.due) {
			v.asked = b.round
			v.due = now.Add(barrierPatience << min(v.unanswered, questionDoublings))
			v.unanswered++
			out.Ask = append(out.Ask, m.Key)
		}
		out.wakeAt(v.due)
	}
}

// order orders a request once the round has taken long, or at once if no quorum answers questions.
func (b *Barrier) order(now clock.Instant, allowed bool, out *BarrierOutput) {
	power := uint64(0)
	for i := range b.voters {
		if b.voters[i].unanswered <= 1 {
			power += b.members.At(i).Power
		}
	}
	due := b.began
	if power >= b.members.Quorums().Quorum() {
		due = due.Add(barrierPatience)
	}
	switch {
	case b.ordering || !allowed || b.ordered == b.round:
	case now.Before(due):
		out.wakeAt(due)
	case now.Before(b.retry):
		out.wakeAt(b.retry)
	default:
		b.ordering = true
		out.Order = true
	}
}

func (out *BarrierOutput) wakeAt(t clock.Instant) {
	if out.Next.IsZero() || t.Before(out.Next) {
		out.Next = t
	}
}

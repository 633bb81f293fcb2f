package reads

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Outcome is how a Read has ended.
type Outcome uint8

// The outcomes.
const (
	Open      Outcome = iota // it has not ended
	Answered                 // Read.Answer is set
	Order                    // the driver must order the query (spec Q3)
	Operation                // the driver must order the operation that is equivalent to the query (spec Q3)
	Canceled                 // by Reader.Cancel
	NoMember                 // Read.From names a replica that is no member
)

// Read is one query of a client. The driver sets the exported fields before Reader.Submit.
type Read struct {
	Query []byte // must not change until the read has ended
	// Stale accepts an answer from any state that includes block AtLeast (spec Q5).
	Stale bool
	// AtLeast is the lowest block whose answers count. For a linearizable read it must be the highest block that the
	// client has seen, or Reader.Seen may stay below the state of the accepted answer.
	AtLeast message.Seq
	// From makes a stale read accept the answer that these distinct replicas all give, instead of one of f+1 voters.
	From []message.ReplicaID
	// Certification, unless it is nil, asks for a proof. Stale must then be set exactly for message.TopicEvents.
	Certification *Certification
	Tag           any // for use by the driver

	outcome   Outcome
	answer    []byte
	probe     bool // it only tests whether reads without ordering succeed again
	lacksBody bool // enough members have agreed on a hash, and none has sent its body
	rounds    int  // that have ended without an accepted answer
	batch     *batch
	group     uint64  // see Reader.regroup
	heard     []heard // of the current and the previous round
	inline    [4]heard
	lastRound clock.Duration // from its first transmission to its end
}

// heard is a member's answer to a read.
type heard struct {
	member, round int
	seq           message.Seq
	answer        []byte                       // abridged
	body          []byte                       // of a long answer, if this member has sent it
	sig           *[message.SignatureSize]byte // for a certified read
}

// Outcome returns how the read has ended.
func (x *Read) Outcome() Outcome { return x.outcome }

// Answer returns the accepted answer, as message.AppendAnswer encodes it. It belongs to the caller.
func (x *Read) Answer() []byte { return x.answer }

// shares reports whether two reads of a lane can be sent in one message.
func (x *Read) shares(y *Read) bool { return slices.Equal(x.From, y.From) && x.group == y.group }

// plain reports whether a read is linearizable and needs no proof, so that the driver can order its query instead (spec Q3).
func (x *Read) plain() bool { return !x.Stale && x.Certification == nil }

// size returns what a read adds to a message.
func (x *Read) size() int {
	if x.Certification != nil {
		return 4 + len(x.Query) + challengeBytes
	}
	return 4 + len(x.Query)
}

// note records the answer at an index of a member's message, and returns it abridged. A member that repeats its answer keeps
// the earlier seq.
func (x *Read) note(member int, m *message.Answers, index int) []byte {
	news := heard{member: member, round: x.rounds, seq: m.Seq, answer: m.List[index]}
	if len(news.answer) > shortBytes {
		news.answer, news.body = x.abridge(news.answer), news.answer
	}
	if x.Certification != nil {
		news.sig = &m.Sigs[index]
	}
	for i := range x.heard {
		if h := &x.heard[i]; h.member == member && bytes.Equal(h.answer, news.answer) {
			news.seq = h.seq
			*h = news
			return news.answer
		}
	}
	x.heard = append(x.heard, news)
	return news.answer
}

// endRound keeps only the answers of the round that has ended. They stay valid, because each was given during the read.
func (x *Read) endRound() {
	x.heard = slices.DeleteFunc(x.heard, func(h heard) bool { return h.round < x.rounds })
	x.rounds++
}

func (x *Read) forgetAnswers() {
	x.heard = nil
	x.inline = [len(x.inline)]heard{}
}

// dropBodies also copies the other answers, which would keep their whole frames in memory.
func (x *Read) dropBodies() {
	kept := slices.Clone(x.heard)
	for i := range kept {
		kept[i].answer, kept[i].body = bytes.Clone(kept[i].answer), nil
	}
	x.heard, x.inline = kept, [len(x.inline)]heard{}
}

// trust says whose answers count for a read.
type trust struct {
	weight  []uint64 // by member; a member with weight 0 is not asked
	total   uint64
	correct uint64 // any members of this weight include a correct one
	needed  uint64 // equal answers of this weight are accepted
}

// trustIn returns whose answers count for x, or false if x names a replica that is no member.
func trustIn(members *message.Members, x *Read) (t *trust, ok bool) {
	t = &trust{weight: make([]uint64, members.Len())}
	for _, id := range x.From {
		i := members.Index(id)
		if i < 0 {
			return nil, false
		}
		t.total += 1 - t.weight[i]
		t.weight[i], t.correct, t.needed = 1, t.total, t.total
	}
	if len(x.From) > 0 {
		return t, true
	}
	q := members.Quorums()
	for i := range t.weight {
		t.weight[i] = q.Power(i)
	}
	t.total, t.correct, t.needed = q.Total(), q.Weak(), q.Quorum()
	if x.Stale {
		t.needed = q.Weak()
	}
	return t, true
}

// agreed reports whether enough members have given an answer. seq is then at or above the state from which a correct
// member gave it, but a faulty member may have made it up.
func (t *trust) agreed(x *Read, answer []byte) (seq message.Seq, ok bool) {
	var buf [8]*heard
	equal, weight := buf[:0], uint64(0)
	for i := range x.heard {
		if h := &x.heard[i]; bytes.Equal(h.answer, answer) {
			equal, weight = append(equal, h), weight+t.weight[h.member]
		}
	}
	if weight < t.needed {
		return 0, false
	}
	slices.SortFunc(equal, func(a, b *heard) int { return cmp.Compare(a.seq, b.seq) })
	for weight = 0; weight < t.correct; equal = equal[1:] {
		seq, weight = equal[0].seq, weight+t.weight[equal[0].member]
	}
	return seq, true
}

// vouches reports whether the blocks that members claim to have executed show that a correct one has executed seq.
func (t *trust) vouches(reports []report, seq message.Seq) bool {
	weight := uint64(0)
	for i := range reports {
		if reports[i].executed >= seq {
			weight += t.weight[i]
		}
	}
	return weight >= t.correct
}

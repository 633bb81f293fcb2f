package readings

import (
	"encoding/binary"
	"math"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// Marks are what the readings have shown so far. Only Reset lowers any of them.
type Marks struct {
	Now      uint64      // the agreed time, which has certainly passed
	Start    uint64      // a time that had certainly not passed when block Answered was decided
	Answered message.Seq // the last block after which a quorum has read its clocks
}

// Agreement is the replicated state from which the time follows (spec X16).
type Agreement struct {
	Marks

	newest []entry // of each voter that has submitted one
}

type entry struct {
	Key message.PublicKey
	Reading
}

// Bytes encodes the agreement (docs/format.md).
func (a *Agreement) Bytes() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, &a.Marks) // all fields have a fixed size
	b, _ = binary.Append(b, binary.BigEndian, a.newest)
	return b
}

const marksBytes = 3 * 8

// DecodeMarks is like Decode, but skips the readings.
func DecodeMarks(b []byte) Marks {
	if len(b) < marksBytes {
		return Marks{}
	}
	number := binary.BigEndian.Uint64 // binary.Decode is too slow for each operation
	return Marks{Now: number(b), Start: number(b[8:]), Answered: message.Seq(number(b[16:]))}
}

// Decode is the inverse of Bytes. It ignores an incomplete part, so nil gives the agreement of a new store.
func Decode(b []byte) Agreement {
	rest := b[min(len(b), marksBytes):]
	a := Agreement{Marks: DecodeMarks(b), newest: make([]entry, len(rest)/binary.Size(entry{}))}
	_, _ = binary.Decode(rest, binary.BigEndian, a.newest)
	return a
}

// Of returns the newest reading of a member, which is zero if there is none.
func (a *Agreement) Of(key message.PublicKey) Reading {
	for _, e := range a.newest {
		if e.Key == key {
			return e.Reading
		}
	}
	return Reading{}
}

// Take replaces the readings of some members, forgets those of all who do not vote, and advances the marks.
func (a *Agreement) Take(members *message.Members, fresh map[message.PublicKey]Reading) {
	system := members.Quorums()
	now := quorum.NewVotes(system, system.Weak())
	start := quorum.NewVotes(system, system.Weak())
	answered := quorum.NewVotes(system, system.Quorum())
	var newest []entry
	for i, m := range members.List() {
		r, ok := fresh[m.Key]
		if !ok {
			r = a.Of(m.Key)
		}
		if m.Power == 0 || r == (Reading{}) {
			continue
		}
		newest = append(newest, entry{m.Key, r})
		now.Record(i, r.Earliest)
		start.Record(i, r.Latest)
		answered.Record(i, uint64(r.Block))
	}
	a.newest = newest
	a.Now = max(a.Now, now.Point())
	a.Start = max(a.Start, start.Point())
	a.Answered = max(a.Answered, message.Seq(answered.Point()))
}

// Reset sets the times back to what the newest readings show. If members is nil, all readings have equal weight.
func (a *Agreement) Reset(members *message.Members) {
	if members == nil {
		var list []message.Member
		for i, e := range a.newest {
			list = append(list, message.Member{ID: message.ReplicaID(i), Key: e.Key, Power: 1})
		}
		members, _ = message.NewMembers(0, list) // it fails only if there are no readings
	}
	a.Now, a.Start = 0, 0
	if members != nil {
		a.Take(members, nil)
	}
}

// None is the value in an Agenda of a queue that is empty.
const None = math.MaxUint64

// Agenda says what a store waits for after a block. It does not change, so any goroutine may use it.
type Agenda struct {
	Agreement

	Block     message.Seq
	Asked     message.Seq // the last block that has used the time in this process
	Deadline  uint64      // the earliest one
	Coming    uint64      // the earliest one after the agreed time
	Unstarted uint64      // the block that has set the oldest duration that has not started
	Fresh     bool        // the application wants the agreed time to be fresh
}

// Due returns the reading that a voter should submit, or nil. now is nil if its clock is not synchronized (spec X16).
func (a *Agenda) Due(key message.PublicKey, members *message.Members, now *Reading) []byte {
	said := a.Of(key)
	if now == nil {
		if a.needsBlock(members) {
			return said.Op()
		}
		return nil
	}
	asked := said.Block < a.Asked || a.Unstarted != None && uint64(said.Block) < a.Unstarted
	passed := said.Earliest < a.Deadline && a.Deadline <= now.Earliest
	untrue := said.Earliest > now.Latest || said.Block > a.Block
	if asked || passed || untrue || a.needsBlock(members) {
		return Reading{now.Earliest, now.Latest, a.Block}.Op()
	}
	return nil
}

// needsBlock reports whether any reading would let the store continue. That is so if the last block's allowance has run
// out, or if the members have changed and the present readings suffice among them.
func (a *Agenda) needsBlock(members *message.Members) bool {
	next := a.Agreement
	next.Take(members, nil)
	return a.Deadline != None && a.Deadline <= next.Now || a.Unstarted != None && a.Unstarted <= uint64(next.Answered)
}

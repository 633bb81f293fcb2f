package reads

import (
	"bytes"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file chooses who sends a long answer, who sends its hash, and who is a spare (spec Q6). The package comment explains
// the ranking. A silent member takes nobody's place in it, and so stays at its end.

const (
	// shortBytes is the length up to which an encoded answer is always sent whole. Clients and replicas must agree on it.
	shortBytes = 512
	// sparingBytes is the average length of answers from which a client keeps spares.
	sparingBytes = 4 << 10
	// One in raceEvery of those rounds goes to the spares at once, so that a slow member loses its place to a faster one.
	raceEvery = 128
	// Reader.slowest loses one part in slowestDecay with each round.
	slowestDecay = 16
)

// Abridge returns what a replica sends for an encoded answer if it is asked for hashes.
func Abridge(answer []byte) []byte {
	if len(answer) <= shortBytes {
		return answer
	}
	hash := message.ReadDigest(answer)
	return message.AppendAnswer(nil, message.AnswerHash, hash[:])
}

func isHash(answer []byte) bool {
	return len(answer) == 1+len(message.Digest{}) && answer[0] == byte(message.AnswerHash)
}

// abridge is like Abridge, but does not hash a body that another member has sent already.
func (x *Read) abridge(answer []byte) []byte {
	for i := range x.heard {
		if h := &x.heard[i]; bytes.Equal(h.body, answer) {
			return h.answer
		}
	}
	return Abridge(answer)
}

// whole returns the answer that an abridged one stands for, or nil if nobody has sent it.
func (x *Read) whole(answer []byte) []byte {
	if !isHash(answer) {
		return answer
	}
	for i := range x.heard {
		if h := &x.heard[i]; h.body != nil && bytes.Equal(h.answer, answer) {
			return h.body
		}
	}
	return nil
}

// newRanking begins at a member that depends on the client, so that all members send bodies to some clients.
func newRanking(members int, seed uint64) []int {
	ranking := make([]int, members)
	for i := range ranking {
		ranking[i] = (i + int(seed%uint64(members))) % members
	}
	return ranking
}

func (r *Reader) demote(member int) {
	i := slices.Index(r.ranking, member)
	r.ranking = append(slices.Delete(r.ranking, i, i+1), member)
}

// assignRoles chooses who sends the bodies of a new batch, and who is spared.
func (r *Reader) assignRoles(b *batch) {
	b.sender = r.ranking[slices.IndexFunc(r.ranking, func(i int) bool { return b.awaits[i] })]
	b.allBodies = b.ordered || slices.ContainsFunc(b.reads, func(x *Read) bool { return x.lacksBody })
	if !b.first || b.reads[0].Stale || r.bytes < sparingBytes {
		return
	}
	race := r.sparing%raceEvery == 0
	r.sparing++
	weight := uint64(0)
	for _, i := range r.ranking {
		if weight >= b.trust.needed && b.awaits[i] {
			b.spares = append(b.spares, i)
			b.awaits[i], b.sparing = race, !race
		}
		weight += b.trust.weight[i]
	}
}

// sendsBodies reports whether a member is asked for whole answers. The first spare is, because it may have to replace the sender.
func (r *Reader) sendsBodies(b *batch, member int) bool {
	hashing := r.hadLong || b.certified()
	return !hashing || b.allBodies || member == b.sender || len(b.spares) > 0 && member == b.spares[0]
}

// appendParcels sends m to the members that send bodies, and a copy that asks for hashes to the others.
func (r *Reader) appendParcels(list []Parcel, b *batch, m *message.Read, to []bool) []Parcel {
	var hashing []bool
	for i := range to {
		if !to[i] || r.sendsBodies(b, i) {
			continue
		}
		if hashing == nil {
			to, hashing = slices.Clone(to), make([]bool, len(to))
		}
		to[i], hashing[i] = false, true
	}
	list = append(list, Parcel{Read: m, To: to})
	if hashing == nil {
		return list
	}
	abridged := *m
	abridged.Hashes = true
	return append(list, Parcel{Read: &abridged, To: hashing})
}

// timeSpares decides when the spares are asked, after the response of a member with some weight. The correct members of a quorum
// form a weak quorum, so faulty ones can neither prevent this nor cause it early by themselves. Under load, the members' queues
// differ from moment to moment. The time of this round alone would then often call in the spares, and add to that load.
func (r *Reader) timeSpares(b *batch, weight uint64, now clock.Instant) {
	switch {
	case b.abstain > 0 || !slices.Contains(b.awaits, true):
		b.due = now
	case b.weight >= b.trust.correct && b.weight-weight < b.trust.correct:
		r.slowest = max(now.Sub(b.sent), r.slowest-r.slowest/slowestDecay)
		b.due = now.Add(max(r.slowest, patienceMin))
	}
}

// askSpares adds the spares to a round that is due, and reports whether the round goes on for them.
func (r *Reader) askSpares(b *batch, now clock.Instant) bool {
	b.sparing = false
	for _, i := range b.spares {
		b.awaits[i] = true
	}
	b.unsent = append(b.unsent, b.spares...)
	firstOpen := slices.IndexFunc(b.reads, func(x *Read) bool { return x.outcome == Open })
	switch {
	case b.stalled() && b.abstain == 0, b.enough() && b.postponed(firstOpen):
		return false
	case b.enough():
		b.due = now.Add(2 * max(now.Sub(b.sent), patienceMin))
	default:
		b.due = now.Add(r.cfg.Timeout(1))
	}
	return true
}

// demoteReplaced demotes the members that were asked first, and have not done their part for an accepted answer.
func (r *Reader) demoteReplaced(b *batch, x *Read, answer []byte) {
	if len(b.spares) == 0 || b.sparing {
		return
	}
	for member, weight := range b.trust.weight {
		owesBody := member == b.sender && isHash(answer)
		served := slices.ContainsFunc(x.heard, func(h heard) bool {
			return h.member == member && bytes.Equal(h.answer, answer) && (h.body != nil || !owesBody)
		})
		if weight > 0 && !served && !slices.Contains(b.spares, member) {
			r.demote(member)
		}
	}
}

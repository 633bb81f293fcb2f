package caller

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// A correct member may answer one request in several ways over time: "busy", then the result, and "forgotten" or "expired"
// once it has dropped that. So a call keeps a member's latest results for each part, and beside them its latest reply without
// results. A faulty member gains nothing by changing its votes, since an outcome needs f+1 matching ones at the same time.

// vote is a member's reply to a call.
type vote struct {
	member   uint16
	part, to uint16 // it has the results of the operations in [part, to)
	code     message.ReplyCode
	partial  bool // see leavesQueries
	lost     bool // a postponement that stands for forgotten results, which the range includes
	content  message.Digest
	at       clock.Instant // when it first arrived
}

func (v vote) isOutcome() bool { return v.code != message.ReplyBusy }

func (v vote) hasResults() bool { return v.part < v.to && !v.lost }

// covers reports whether a vote has the result of an operation.
func (v vote) covers(at int) bool { return v.hasResults() && int(v.part) <= at && at < int(v.to) }

// forgets reports whether a reply says that the member no longer has the results, or cannot send them.
func (v vote) forgets() bool {
	return v.lost || v.code == message.ReplyForgotten || v.code == message.ReplyExpired
}

// record stores a member's vote and returns the voting power of the matching votes that count.
//
// A reply without results does not count while its member's results may still get a match. The call waits for that only from
// members that it can reach, and not once a quorum has sent that reply, because the others may all be faulty.
func (c *Caller) record(x *Call, v vote) uint64 {
	x.store(v)
	q := c.members.Quorums()
	var all, held uint64
	for _, o := range x.votes {
		if o.content != v.content {
			continue
		}
		all += q.Power(int(o.member))
		if !o.hasResults() && x.holdsMissing(int(o.member)) {
			held += q.Power(int(o.member))
		}
	}
	awaited := func(i int) bool {
		said := slices.ContainsFunc(x.votes, func(o vote) bool { return int(o.member) == i && o.content == v.content })
		return !said && c.route.members[i].linked && !c.route.members[i].down
	}
	if held > 0 && all < q.Quorum() && c.power(awaited) > 0 {
		return all - held
	}
	return all
}

// store adds a vote, in place of the one that it supersedes. Only results supersede results.
func (x *Call) store(v vote) {
	i := slices.IndexFunc(x.votes, func(o vote) bool {
		return o.member == v.member && o.part == v.part && (v.hasResults() || !o.hasResults())
	})
	switch {
	case i < 0:
		x.votes = append(x.votes, v)
	case x.votes[i].content != v.content:
		x.votes[i] = v
	}
}

// holdsMissing reports whether a member has sent the first result that the call lacks.
func (x *Call) holdsMissing(member int) bool {
	first := x.firstMissing()
	if x.answers != nil {
		return slices.ContainsFunc(x.answers[first], func(s answer) bool { return s.member == member })
	}
	return slices.ContainsFunc(x.votes, func(v vote) bool { return int(v.member) == member && v.covers(first) })
}

// voteOf returns a member's vote on the results that begin with some operation, or nil. A vote with results precedes one
// without.
func (x *Call) voteOf(member int, part uint16) *vote {
	for i := range x.votes {
		if v := &x.votes[i]; int(v.member) == member && v.part == part {
			return v
		}
	}
	return nil
}

// saidBusy reports whether a member's latest reply without results is ReplyBusy.
func (x *Call) saidBusy(member int) bool {
	return slices.ContainsFunc(x.votes, func(v vote) bool { return int(v.member) == member && v.code == message.ReplyBusy })
}

// codePower returns the voting power of the members whose latest reply without results has the given code.
func (x *Call) codePower(q *quorum.System, code message.ReplyCode) (power uint64) {
	for _, v := range x.votes {
		if v.code == code {
			power += q.Power(int(v.member))
		}
	}
	return power
}

// Fingerprint returns a digest of everything that a reply says about its request. Two replies match exactly if their
// fingerprints are equal (spec X2). Votes store the fingerprint because a faulty member could send a result of any
// length.
func Fingerprint(r *message.Reply) message.Digest {
	var buf [512]byte
	b := binary.BigEndian.AppendUint64(buf[:0], uint64(r.Seq))
	b = append(b, byte(r.Code))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Session.Seq))
	b = binary.BigEndian.AppendUint32(b, r.Session.Pos)
	b = binary.BigEndian.AppendUint64(b, r.Number)
	b = append(b, r.Result...) // the only field of variable length, so it needs no prefix
	return sha256.Sum256(b)
}

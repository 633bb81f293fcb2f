package caller

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// If the application is not deterministic, correct replicas return different results, and a request may never get f+1
// matching replies. The client then asks all members again, because it has kept only fingerprints, and counts their
// answers separately for each operation. An operation on which f+1 members agree gets its result. The others fail with
// a DifferError. Faulty members alone cannot cause this, because it takes two correct members that disagree.

// answer is a member's result for one operation.
type answer struct {
	member  int
	content message.Digest
	cut     bool // the member's connection cannot carry the result
	Result
}

// diverged reports whether correct members disagree on the first missing result at or after index from: whichever
// result is right, f+1 members have sent another. power is the voting power that matches the latest vote.
func (x *Call) diverged(q *quorum.System, from int, power uint64) bool {
	for x.results[from] != nil {
		from++
	}
	total := uint64(0)
	for i := range x.votes {
		if x.votes[i].covers(from) {
			total += q.Power(int(x.votes[i].member))
		}
	}
	if total-min(power, total) < q.Weak() {
		return false // the common case
	}
	var list []answer
	for i := range x.votes {
		if v := &x.votes[i]; v.covers(from) {
			list = without(list, int(v.member)) // a member that splits its results in several ways still has one vote
			list = append(list, answer{member: int(v.member), content: v.content})
		}
	}
	total, most := weigh(q, list)
	return total-most >= q.Weak()
}

func without(list []answer, member int) []answer {
	return slices.DeleteFunc(list, func(s answer) bool { return s.member == member })
}

// weigh returns the voting power of all answers, and that of the largest group of matching answers.
func weigh(q *quorum.System, list []answer) (total, most uint64) {
	for i := range list {
		total += q.Power(list[i].member)
		power := uint64(0)
		for k := range list {
			if list[k].content == list[i].content {
				power += q.Power(list[k].member)
			}
		}
		most = max(most, power)
	}
	return total, most
}

// countSeparately starts to count the answers to a call for each operation.
func (c *Caller) countSeparately(x *Call, now clock.Instant) {
	x.answers = make([][]answer, len(x.ops))
	c.queriesDiffer = c.queriesDiffer || x.req.Type == message.RequestQuery
	c.requestMissing(x, now)
}

// countAnswers counts a member's reply to a call whose results have diverged.
func (c *Caller) countAnswers(x *Call, member int, r *message.Reply, now clock.Instant) {
	list := [][]byte{r.Result}
	from, to, _ := x.part(r)
	if x.req.Type.Bundled() && r.Code == message.ReplyOK {
		var err error
		if _, list, err = message.ParsePart(r.Result, len(x.ops)); err != nil {
			c.reports[member].Malformed++
			return
		}
	}
	missing := x.missing
	for at := from; at < to; at++ {
		if x.results[at] == nil {
			c.countAnswer(x, at, member, r, list[min(at-from, len(list)-1)])
		}
	}
	if x.missing < missing {
		c.onResults(x, now)
	}
}

// countAnswer counts a member's result for one operation. It ends the operation once f+1 members agree, or once that
// has become impossible.
func (c *Caller) countAnswer(x *Call, at, member int, r *message.Reply, result []byte) {
	s := answer{member: member, cut: r.Code != message.ReplyOK, Replica: r.Replica, Size: uint64(len(result))}
	if r.Code == message.ReplyOK {
		s.Start = bytes.Clone(result[:min(len(result), shownBytes)])
	} else {
		_, _, s.Size, _ = r.Lost(x.req.Type, len(x.ops))
	}
	s.content = sha256.Sum256(append(append(binary.BigEndian.AppendUint64(nil, uint64(r.Seq)), byte(r.Code)), result...))
	x.answers[at] = append(without(x.answers[at], member), s)

	q := c.members.Quorums()
	total, most := weigh(q, x.answers[at])
	switch silent := q.Total() - total; {
	case most >= q.Weak(): // this answer has completed the group
		x.seq = r.Seq
		if r.Code == message.ReplyOK {
			x.setResult(at, bytes.Clone(result))
		} else {
			x.fail(at, tooLong(s.Size))
		}
		for _, other := range x.answers[at] {
			whole := !other.cut && !s.cut && !x.unanswered(other) && !x.unanswered(s)
			if whole && other.content != s.content {
				c.reports[other.member].Disagreed++
			}
		}
	case most+silent < q.Weak():
		x.failDiffering(q, at)
	}
}

// failDiverged is called when a call times out. It fails the operations on which correct members disagree, without
// waiting any longer for silent members, and reports whether the call's request has ended.
func (c *Caller) failDiverged(x *Call, now clock.Instant) bool {
	if x.answers == nil || x.tries == 0 {
		return false
	}
	q := c.members.Quorums()
	for at, list := range x.answers {
		if total, most := weigh(q, list); total-most >= q.Weak() {
			x.failDiffering(q, at)
		}
	}
	if x.missing > 0 {
		return false
	}
	c.onResults(x, now)
	return true
}

// failDiffering ends an operation on which no f+1 members agree. A correct member may leave a query unanswered, which
// contradicts nobody. Unless the other answers show a disagreement of correct members, that query is read again (spec Q3).
func (x *Call) failDiffering(q *quorum.System, at int) {
	all := x.answers[at]
	given := slices.DeleteFunc(slices.Clone(all), x.unanswered)
	total, most := weigh(q, given)
	if len(given) < len(all) && total-most < q.Weak() {
		x.fail(at, ErrForgotten)
		return
	}
	x.fail(at, differ(all))
}

func (x *Call) unanswered(s answer) bool { return x.req.Type == message.RequestQuery && s.Size == 0 }

func differ(list []answer) error {
	e := new(DifferError)
	for _, s := range list {
		e.Results = append(e.Results, s.Result)
	}
	slices.SortFunc(e.Results, func(a, b Result) int { return cmp.Compare(a.Replica, b.Replica) })
	return e
}

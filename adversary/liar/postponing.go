package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Postponing lists the behaviours that abuse the rules by which operations wait: a block's budget and the primary's
// backlog (spec X14, X15, B5). They are meant for clusters at feature level 3.
var Postponing = []Behaviour{
	{"false-postponed", "tells clients that executed operations were postponed, and that postponed ones were executed; breaks clients that believe one replica", "spec X15", newFalsePostponed},
	{"spend-budget", "as primary, begins each block with copies of the clients' operations under invented keys; breaks budgets that the first operations can use up", "spec X14", newSpendBudget},
	{"false-behind", "always claims that its execution is behind; breaks primaries that wait for one backup", "spec B5", newFalseBehind},
	{"fill-window", "as primary, proposes blocks of many operations faster than they are executed; breaks backups that accept any backlog", "spec B5", newFillWindow},
}

// newFalsePostponed answers requests before the others do, and replaces its core's replies.
func newFalsePostponed(e *Env) Sender {
	postpone := func(r message.Reply, operations int) message.Reply {
		p := message.Postponement{Executed: uint8(e.Draw("executed", uint64(operations))), Forgotten: e.Draw("forgotten", 2) == 1}
		return message.Reply{Replica: e.Self, Request: r.Request, Session: r.Session, Number: r.Number, Code: message.ReplyPostponed, Result: p.Append(nil)}
	}
	e.onRequests(func(from message.ReplicaID, m *message.Requests) {
		for _, q := range m.List {
			r := message.Reply{Request: q.Digest(e.Door.Cluster()), Session: q.Session, Number: q.Number}
			e.Send(from, new(postpone(r, q.Count())))
		}
	})
	return changeReplies(e, func(r message.Reply) message.Reply {
		if r.Code == message.ReplyPostponed && e.Draw("deny", 2) == 1 {
			r.Code, r.Result = message.ReplyForgotten, nil
			return r
		}
		return postpone(r, 3) // some counts exceed the request
	})
}

// A term of newFillWindow begins with bulkBlocks blocks of up to bulkBundles bundles each.
const (
	bulkBlocks  = 32
	bulkBundles = 16
)

// newFillWindow ignores the backlog of the executors. It also orders the clients' requests, which wait behind its own.
func newFillWindow(e *Env) Sender {
	return newStaller(e, omitNothing, func(*Env) tactics { return tactics{pause: clock.Millisecond, bulk: true} })
}

// bulk returns full bundles of empty operations. They have no session, so they reach no application, but a backup
// cannot know that before it executes them.
func (s *staller) bulk() []message.Request {
	limits := s.Door.Limits()
	count := min(message.BundleMax, (limits.OpBytes-message.BundleSize(nil))/4)
	r := s.uselessRequests(1)[0]
	r.Type, r.Op = message.RequestBundle, message.AppendBundle(nil, make([][]byte, count))
	r = s.signedRequest(r)
	return slices.Repeat([]message.Request{r}, min(bulkBundles, limits.PayloadBytes/(4*r.Size())))
}

// spenders is the number of invented clients. One would leave half of the budget to the others.
const spenders = 3

// newSpendBudget orders every request promptly, so it leads for its term. It does not search for a block whose lot
// falls on an invented client, which X14 would not withstand.
func newSpendBudget(e *Env) Sender {
	return newStaller(e, omitNothing, func(*Env) tactics { return tactics{pause: 10 * clock.Millisecond, spend: true} })
}

func omitNothing(*Env) func(*message.Request) bool {
	return func(*message.Request) bool { return false }
}

// spendings returns the requests with which the next block begins. The first block of a term opens the sessions of the
// invented clients. In later ones, each of them repeats the first request with operations, and is charged as much.
func (s *staller) spendings() (list []message.Request) {
	t := s.term
	first := slices.IndexFunc(t.queue, func(r message.Request) bool {
		return r.Count() > 0 && r.Size() < s.Door.Limits().PayloadBytes/(4*spenders)
	})
	number := uint64(t.tip.Seq + 1)
	for i := range spenders {
		switch {
		case t.tip.Seq == t.base:
			list = append(list, s.inventedOpening(i, number))
		case first >= 0:
			session := message.SessionID{Seq: t.base + 1, Pos: uint32(i)}
			r := message.Request{Type: t.queue[first].Type, Session: session, Number: number, Awaited: number, Op: t.queue[first].Op}
			list = append(list, s.inventedRequest(i, r))
		}
	}
	return list
}

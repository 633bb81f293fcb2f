package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Reading lists the behaviours that attack reads (spec Q1 to Q5). Most have an effect only if clients read.
var Reading = []Behaviour{
	{"old-answers", "answers reads at once, from an earlier state; breaks clients that accept fewer equal answers than a quorum", "spec Q1", newOldAnswers},
	{"false-answers", "answers reads at once, with invented or malformed answers; breaks clients that accept the first answer", "spec Q1", newFalseAnswers},
	{"false-seq", "gives true answers, but understates or overstates their block; breaks clients that believe one replica's seq", "spec Q5", newFalseSeq},
	{"short-answers", "answers some queries or none, and lies about accepting ordered ones; breaks clients that wait for the rest", "spec Q3", newShortAnswers},
	{"no-answers", "never answers a read; breaks clients that wait for all n", "spec Q3", newNoAnswers},
	{"early-query", "as primary, adds an ordered query to each block; breaks replicas that order queries before their feature level", "spec F5", newEarlyQuery},
	Coordinated("laggard", "repeat the answers of lagging replicas, and delay all others; breaks read points that are too low", "spec Q1", planLaggard),
}

// answering returns a Sender that passes the core's answers to f, and sends all other messages unchanged.
func answering(e *Env, f func(to message.ReplicaID, m message.Answers)) Sender {
	return insteadOf(e, func(to message.ReplicaID, a *message.Answers) { f(to, *a) })
}

// newOldAnswers remembers one answer of its core to each query, and rarely replaces it. It claims that the answer is
// from the block that the client wants.
func newOldAnswers(e *Env) Sender {
	var (
		asked = map[message.ReplicaID]*message.Read{} // by client
		old   = map[string][]byte{}                   // by query
	)
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		r, ok := m.(*message.Read)
		if !ok || e.member(from) {
			return false
		}
		a := &message.Answers{ID: r.ID, Seq: r.AtLeast}
		for i := 0; i < len(r.Queries) && old[string(r.Queries[i])] != nil; i++ {
			a.List = append(a.List, old[string(r.Queries[i])])
		}
		putBounded(asked, from, r)
		if len(a.List) > 0 {
			e.Send(from, a)
		}
		return false
	})
	return answering(e, func(to message.ReplicaID, m message.Answers) {
		r := asked[to]
		for i := 0; r != nil && r.ID == m.ID && i < min(len(m.List), len(r.Queries)); i++ {
			if query := string(r.Queries[i]); old[query] == nil || e.Draw("renew", 4) == 0 {
				putBounded(old, query, m.List[i])
			}
		}
	})
}

// newFalseAnswers gives the same false answers as every other replica with this behaviour. Some are empty or have an
// unknown code, and there may be more answers than queries.
func newFalseAnswers(e *Env) Sender {
	forged := [...][]byte{message.AppendAnswer(nil, message.AnswerOK, []byte("forged")), {byte(message.AnswerUnsupported)}, {0xff}, {}}
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		r, ok := m.(*message.Read)
		if ok && !e.member(from) {
			n := len(r.Queries) + int(e.Draw("surplus", 8)/7)
			list := slices.Repeat([][]byte{forged[r.ID%uint64(len(forged))]}, n)
			e.Send(from, &message.Answers{ID: r.ID, Seq: message.Seq(e.anyNumber(uint64(r.AtLeast))), List: list})
		}
		return ok
	})
	return e.Send
}

func newFalseSeq(e *Env) Sender {
	return answering(e, func(to message.ReplicaID, m message.Answers) {
		if e.Draw("under", 2) == 0 {
			m.Seq -= min(m.Seq, 1+message.Seq(e.Draw("by", 3)))
		} else {
			m.Seq = message.Seq(e.anyNumber(uint64(m.Seq)))
		}
		e.Send(to, &m)
	})
}

func newShortAnswers(e *Env) Sender {
	return answering(e, func(to message.ReplicaID, m message.Answers) {
		m.List, m.Ordered = m.List[:e.Draw("prefix", uint64(len(m.List))+1)], !m.Ordered
		e.Send(to, &m)
	})
}

func newNoAnswers(e *Env) Sender { return answering(e, func(message.ReplicaID, message.Answers) {}) }

// newEarlyQuery makes blocks that are valid, but must get no vote below the level of ordered queries (spec F5).
func newEarlyQuery(e *Env) Sender {
	q := &equivocator{seesTwins: everyone}
	q.twin = func(e *Env, m *message.Body) (message.Header, []byte) {
		r := message.Request{
			Type: message.RequestQuery, Client: e.Key.Public(), Session: message.SessionID{Seq: 1}, Number: 1, Op: message.AppendBundle(nil, [][]byte{{1}}),
		}
		p, err := message.ParseBatch(m.Raw)
		if err != nil || e.Door.SignRequest(e.Key, &r) != nil {
			return m.Header, m.Raw
		}
		h, raw := repacked(m, message.AppendBatch(nil, append(slices.Clip(p.Requests), r)))
		h.PayloadKind = max(h.PayloadKind, message.PayloadBatch+message.ReadLevel)
		return h, raw
	}
	return q.sender(e)
}

// planLaggard tries to complete a quorum of outdated answers. The Byzantine replicas give no answer of their own. If a
// correct replica answers from below a block that another has shown to a client, they all repeat that answer. They also
// deny their decisions, so that lagging replicas change the view instead of waiting to catch up (spec T1).
func planLaggard(first *Env) func(*Env) Sender {
	top := message.Seq(0)
	first.Watch(func(from, to message.ReplicaID, m message.Message) Verdict {
		if first.Brain.As(from) != nil {
			return Verdict{}
		}
		switch m := m.(type) {
		case *message.Reply:
			top = max(top, m.Seq)
		case *message.Answers:
			if top = max(top, m.Seq); m.Seq == top || len(m.List) == 0 {
				return Verdict{Hold: 20 * clock.Millisecond}
			}
			for _, e := range first.Brain.Liars() {
				e.After(0, func() { e.Send(to, m) })
			}
		}
		return Verdict{}
	})
	return func(e *Env) Sender {
		send := newNoAnswers(e)
		return func(to message.ReplicaID, m message.Message) {
			if s, ok := m.(*message.Status); ok {
				behind := *s
				behind.Decided, behind.Stable = 0, 0
				m = &behind
			}
			send(to, m)
		}
	}
}

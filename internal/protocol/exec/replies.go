package exec

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Clients takes replies one by one, so that the results of a block need not be in memory all at once.
type Clients interface {
	// Wanted reports whether the client wants this replica's reply to a request (spec H2).
	Wanted(q *message.Request) bool
	// Connected reports whether a reply can reach a client now. The queries of other clients are not evaluated (spec
	// Q3).
	Connected(client message.PublicKey) bool
	// Add takes a reply. The client has the results of a bundle's operations before number from.
	Add(q *message.Request, reply message.Reply, from int)
}

// Answer replies to a repeated request from the session table, without ordering anything. It returns the verdict.
func (x *Executor) Answer(q *message.Request, from int, clients Clients) session.Verdict {
	o := x.table.Judge(q)
	if o.Verdict == session.Execute || o.Verdict == session.Query || o.Verdict == session.Opened {
		// The table has no answer: the request is an opening, and the older session was evicted since the core looked.
		// The client asks again. This process does so only once it is told.
		if q.Client != x.cfg.Key {
			return o.Verdict
		}
		o.Verdict = session.Refused
	}
	tell(clients, q, &o, 0, from)
	return o.Verdict
}

// tell sends the replies for an outcome. A partly executed bundle gets its results and then the postponement (spec
// X15). A client that has those results is not sent the last part again, which could fill its queue each time.
func tell(clients Clients, q *message.Request, o *session.Outcome, seq message.Seq, from int) {
	partial := o.Postponed && o.Cached
	if !partial || from < int(o.Executed) {
		clients.Add(q, o.Conclude(seq, q), from)
	}
	if partial {
		clients.Add(q, o.Postponement(), 0)
	}
}

// Busy tells clients that the core's pool is too full for their requests.
func Busy(list []message.Request, clients Clients) {
	for i := range list {
		clients.Add(&list[i], message.Reply{Code: message.ReplyBusy, Session: list[i].Session}, 0)
	}
}

// OrdersQueries reports whether the application accepts ordered queries at a feature level (spec Q3).
func (a *App) OrdersQueries(level uint32) bool { return a.OrderQueries && level >= message.ReadLevel }

// AnswerRead answers the queries of a read from the state after the last block, for as long as more allows (spec Q4).
func (x *Executor) AnswerRead(client message.PublicKey, m *message.Read, more func() bool) *message.Answers {
	app := &x.cfg.App
	list := reads.Evaluate(m.Queries, x.answerer(client, app.Query != nil), more)
	return &message.Answers{ID: m.ID, Seq: x.point.Seq, Ordered: app.OrdersQueries(x.table.Level()), List: list}
}

// answerOrdered adds the result to the outcome of a request of queries, from the state after its block. Once the client
// has used up its part of the budget, its requests are answered like duplicates, and it reads again (spec Q3).
func (x *Executor) answerOrdered(position int, r *message.Request, o *session.Outcome, budget *Budget) {
	if !budget.Begin(r.Client, r.Session, len(r.Op)) {
		o.Verdict = session.Duplicate
		return
	}
	own := message.Request{Op: bytes.Clone(r.Op)} // other replicas may still fetch the block
	var result []byte                             // so that o stays on its caller's stack
	x.cfg.TimeQueries(position, r.Client, func(more func() bool) {
		result = reads.EvaluateOrdered(own.Queries(), x.answerer(r.Client, x.cfg.App.OrderQueries), more)
	})
	o.Reply.Result = result
	budget.Charge(0, len(o.Reply.Result)) // an answer that has been computed is sent even if it does not fit
}

func withoutTimeLimit(_ int, _ message.PublicKey, evaluate func(more func() bool)) {
	evaluate(func() bool { return true })
}

// answerer returns the function that makes the encoded answers to a client's queries.
func (x *Executor) answerer(client message.PublicKey, supported bool) func([]byte) []byte {
	if !supported {
		return reads.Unsupported
	}
	return func(query []byte) []byte { return reads.Encode(x.cfg.App.Query(client, query)) }
}

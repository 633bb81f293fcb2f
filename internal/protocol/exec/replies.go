package exec

import (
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

package session

import "github.com/twothirds-bft/twothirds/pbft/message"

// Conclude returns the reply to a request with this outcome (spec X1, X2). seq is the block that ordered the request,
// or 0 if it was answered without being ordered. For Execute and Query, Reply must contain the result. The caller must
// set Replica, and Request where it is zero. If the outcome is both Postponed and Cached, the client also needs the
// reply of Postponement.
func (o *Outcome) Conclude(seq message.Seq, r *message.Request) message.Reply {
	if o.Postponed && !o.Cached {
		return o.Postponement()
	}
	m := message.Reply{Seq: seq, Session: o.Session}
	switch o.Verdict {
	case Duplicate:
		switch {
		case r.Type == message.RequestOpen:
			m.Seq = o.Session.Seq
		case o.Cached && o.Reply.Type == r.Type: // results of bundles and operations have different encodings
			m.Seq, m.Result = o.Reply.Seq, o.Reply.Result
		default:
			m.Code, m.Seq = message.ReplyForgotten, 0
		}
	case Execute, Query:
		m.Result, m.Request = o.Reply.Result, o.Reply.Request
	case Expired:
		m.Code, m.Session, m.Seq = message.ReplyExpired, r.Session, 0
	case Full:
		m.Code, m.Seq = message.ReplyFull, 0
	case Refused:
		m.Code, m.Session, m.Seq = message.ReplyRefused, r.Session, 0
	}
	return m
}

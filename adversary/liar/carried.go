package liar

import "github.com/twothirds-bft/twothirds/pbft/message"

// A request to change the members or the feature level carries signatures within the bytes of its operation. The general
// forger decodes those, so that it can forge their fields like those of a message. It submits the result under its own key.

// carried is the content of such a request.
type carried struct {
	Statements    []message.Request // that confirm a level
	Change        message.Change
	Confirmations []message.Confirmation // of a step
}

// Kind implements message.Message. No message has this kind.
func (*carried) Kind() message.Kind { return 0 }

// carriers returns the requests of m that may have such a content.
func carriers(m message.Message) []message.Request {
	switch m := m.(type) {
	case *message.Requests:
		return m.List
	case *message.Body:
		if m.Header.PayloadKind == message.PayloadBatch {
			return nil
		}
		if p, err := message.ParseBatch(m.Raw); err == nil {
			return p.Requests
		}
	}
	return nil
}

// contentOf returns the content of a request, or nil.
func contentOf(r *message.Request) *carried {
	switch r.Type {
	case message.RequestLevel:
		if p, err := message.ParseBatch(r.Op); err == nil {
			return &carried{Statements: p.Requests}
		}
	case message.RequestChange, message.RequestStep:
		if c, confirmations, err := r.Change(); err == nil {
			return &carried{Change: *c, Confirmations: confirmations}
		}
	}
	return nil
}

// carrying returns a message with a request like r that has another content.
func (e *Env) carrying(r message.Request, c *carried) message.Message {
	switch r.Type {
	case message.RequestLevel:
		r.Op = message.AppendBatch(nil, c.Statements)
	case message.RequestStep:
		r = c.Change.ConfirmedRequest(r.Client, message.Epoch(r.Awaited-1), c.Confirmations)
	default:
		r.Op = c.Change.AppendFlat(nil)
	}
	r.Client = e.Key.Public()
	_ = e.Door.SignRequest(e.Key, &r) // if the key fails, the signature is one more forgery
	return &message.Requests{List: []message.Request{r}}
}

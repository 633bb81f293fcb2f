package exec

import (
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// An application may rearrange or change the operations of a block before it charges for them. A client submits again
// the rest of a request from its first postponed operation on, so exactly that rest must have had no effect (spec X14).

// Identity is how an application names an operation.
type Identity struct {
	Client  message.PublicKey
	Session message.SessionID
	Number  uint64
	Index   int
}

// Places finds the operations of a batch by their identities.
type Places struct {
	requests map[request]span
	last     []bool // by position: the operation ends its request
}

type request struct {
	session message.SessionID
	number  uint64
}

type span struct{ first, count int }

// NewPlaces returns the places of the operations that the application was offered.
func NewPlaces(b Batch) *Places {
	p := &Places{requests: make(map[request]span)}
	for i := range b.Requests {
		if b.Outcomes[i].Verdict != session.Execute {
			continue
		}
		r := &b.Requests[i]
		p.requests[request{r.Session, r.Number}] = span{len(p.last), r.Count()}
		for index := range r.Count() {
			p.last = append(p.last, index == r.Count()-1)
		}
	}
	return p
}

// find returns the position of an operation in the batch, and whether it has one.
func (p *Places) find(op Identity) (int, bool) {
	s := p.requests[request{op.Session, op.Number}]
	return s.first + op.Index, 0 <= op.Index && op.Index < s.count
}

// Has reports whether an operation belongs to the batch.
func (p *Places) Has(op Identity) bool {
	_, known := p.find(op)
	return known
}

// Position returns the position in the batch of the operation that the application has at position i. One whose
// identity is unknown has not moved.
func (p *Places) Position(i int, op Identity) int {
	if at, known := p.find(op); known {
		return at
	}
	return i
}

// Postponable reports for each operation whether it may be postponed together with the later ones of its client. That
// is so if they are the ends of whole requests, and none has been executed already. ops has as many operations as the
// batch, in the application's order.
func (p *Places) Postponable(ops, executed []Identity) []bool {
	done := make([]bool, len(ops)) // by position
	for _, op := range executed {
		at, known := p.find(op)
		if !known { // it could be any
			return make([]bool, len(ops))
		}
		done[at] = true
	}
	may := make([]bool, len(ops))
	clients := make([]*message.PublicKey, len(ops)) // by position, of the operations from i on
	gaps := make(map[message.PublicKey]int)         // counts the operations that are done, or whose successor in the request is missing
	for i := len(ops) - 1; i >= 0; i-- {
		client, at := ops[i].Client, p.Position(i, ops[i])
		if clients[at] != nil { // the application has repeated an operation
			return make([]bool, len(ops))
		}
		clients[at] = &ops[i].Client
		has := func(position int) bool { return clients[position] != nil && *clients[position] == client }
		if done[at] {
			gaps[client]++
		}
		if !p.last[at] && !has(at+1) {
			gaps[client]++
		}
		if at > 0 && !p.last[at-1] && has(at-1) {
			gaps[client]--
		}
		may[i] = gaps[client] == 0
	}
	return may
}

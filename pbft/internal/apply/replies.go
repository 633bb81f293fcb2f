package apply

import (
	"context"
	"errors"

	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// untilStopped drops the replies of a block that ends after the replica has stopped, because its results may come too
// late for the log (spec X9).
type untilStopped struct {
	Replies

	life *life.Life
}

// Add implements Replies.
func (u untilStopped) Add(q *message.Request, reply message.Reply, from int) {
	if u.life.Err() == nil {
		u.Replies.Add(q, reply, from)
	}
}

// SendRest sends a client further parts of results that are too long for one reply (spec X2).
func (x *Executor) SendRest(m *message.Requests) {
	_ = x.betweenBlocks(context.Background(), func() { // a replica that stops answers nobody
		for i := range m.List {
			x.countRejection(x.Answer(&m.List[i], int(m.From), x.replies))
		}
		x.replies.Flush()
	})
}

// ErrNoVoter tells Certify that this replica had no power in the epoch of a result's block (spec G13).
var ErrNoVoter = errors.New("this replica was no voter in the epoch of the block")

// Certify returns the signed result that a client asks for, or why there is none (spec X3). Both are zero if the
// replica stops. sign is called in the caller's goroutine, and only once for each result however often the client asks.
func (x *Executor) Certify(client message.PublicKey, q *message.Certify, sign func(*message.Result) error) (*message.Result, message.Refusal) {
	var (
		reply   session.Reply
		refusal message.Refusal
	)
	if x.betweenBlocks(context.Background(), func() { reply, refusal = x.Table().Certify(client, q) }) != nil {
		return nil, 0
	}
	if refusal != 0 || reply.Signed != nil {
		return reply.Signed, refusal
	}
	signed := &message.Result{Seq: reply.Seq, Request: reply.Request, Value: message.ResultDigest(reply.Result)}
	switch err := sign(signed); {
	case errors.Is(err, ErrNoVoter):
		return nil, message.RefusalForgotten
	case err != nil:
		return nil, 0 // the engine logs failures of the signer, and the client asks again
	}
	_ = x.betweenBlocks(context.Background(), func() { x.Table().KeepSigned(q.Session, q.Number, signed) }) // it is valid either way
	return signed, 0
}

package apply

import (
	"context"
	"errors"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// ErrNoVoter tells Certify that this replica had no power in the epoch of a result's block (spec G13).
var ErrNoVoter = errors.New("this replica was no voter in the epoch of the block")

// Claim is a client's CERTIFY.
type Claim struct {
	message.Certify

	Client message.PublicKey
}

// Certify answers each claim with the signed result, or with a CERTIFY that says why there is none (spec X3). It answers
// nothing if the replica has stopped. Both functions are called in the caller's goroutine, and sign only once for each
// result however often the client asks. Certify waits for the executor once, and retains claims.
func (x *Executor) Certify(claims []Claim, sign func(Claim, *message.Result) error, answer func(message.PublicKey, message.Message)) {
	replies, refusals := make([]session.Reply, len(claims)), make([]message.Refusal, len(claims))
	err := x.betweenBlocks(context.Background(), func() {
		for i := range claims {
			replies[i], refusals[i] = x.Table().Certify(claims[i].Client, &claims[i].Certify)
		}
	})
	if err != nil {
		return
	}
	fresh := make(map[message.Digest]*message.Result)
	for i, c := range claims {
		reply := &replies[i]
		if refusals[i] == 0 && reply.Signed == nil {
			if fresh[c.Request] == nil {
				fresh[c.Request], refusals[i] = signReply(c, reply, sign)
			}
			reply.Signed = fresh[c.Request]
		}
		if refusals[i] != 0 {
			back := c.Certify
			back.Refusal = refusals[i]
			answer(c.Client, &back)
		} else if reply.Signed != nil {
			answer(c.Client, reply.Signed)
		}
	}
	x.keepSigned(claims, replies)
}

// signReply returns neither a result nor a refusal if the signer fails. The engine logs that, and the client asks again.
func signReply(c Claim, reply *session.Reply, sign func(Claim, *message.Result) error) (*message.Result, message.Refusal) {
	signed := &message.Result{Seq: reply.Seq, Request: reply.Request, Value: message.ResultDigest(reply.Result)}
	switch err := sign(c, signed); {
	case errors.Is(err, ErrNoVoter):
		return nil, message.RefusalForgotten
	case err != nil:
		return nil, 0
	}
	return signed, 0
}

// keepSigned caches the signatures of replies. It need not wait, because the executor serves calls in order, so the
// next lookup finds them.
func (x *Executor) keepSigned(claims []Claim, replies []session.Reply) {
	x.schedule(func() {
		for i, c := range claims {
			if replies[i].Signed != nil {
				x.Table().KeepSigned(c.Session, c.Number, replies[i].Signed)
			}
		}
	})
}

package httpgateway

import (
	"context"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file answers a query with a proof, for callers that do not trust the gateway (spec Q7).
//
// A plain answer is only the gateway's word. Comparing several gateways would multiply the reads, and would fail while the
// data changes. So the caller draws a random challenge, which the gateway passes to the replicas with the query. A quorum
// signs the answer together with both, and nobody can have collected those signatures before the caller drew the challenge.
//
// The response to such a query has only the proof, so a caller cannot use an unverified copy of the answer by mistake. The
// application's refusal is proved like any answer. A faulty gateway can therefore withhold or delay an answer, but can
// neither forge one nor replay an earlier one to a caller that verifies it.

// provingClient adds the certified reads of all topics to a client.
type provingClient struct{ *client.Client }

func (c provingClient) prove(ctx context.Context, q readproof.Question, atLeast message.Seq) (*readproof.Proof, error) {
	return readproof.Ask(ctx, c.Client, q, atLeast)
}

func (c provingClient) epoch() message.Epoch { return c.Members().Epoch() }

// wantsProofs reports whether a query or a stream has a challenge. An empty one, as from an unset variable, is an error and
// does not turn the proofs off.
func (x *exchange) wantsProofs() bool { return x.params.Has("challenge") }

func (x *exchange) challenge() ([32]byte, *problem) {
	challenge, err := readproof.ParseChallenge(x.params.Get("challenge"))
	if err != nil {
		return challenge, badRequest.with("%v", err)
	}
	return challenge, nil
}

// provedQuery responds with a proof alone, which contains the answer or the application's refusal (spec Q7).
func (x *exchange) provedQuery() *problem {
	challenge, p := x.challenge()
	if p != nil {
		return p
	}
	proof, p := x.prove(x.r.Context(), &x.g.answers, readproof.Question{Challenge: challenge, Query: x.body})
	if p != nil {
		return p
	}
	return x.reply(onlyProof(proof.Encode()))
}

// prove makes a certified read as one of the caller's calls.
func (x *exchange) prove(ctx context.Context, sizes *forecast, q readproof.Question) (*readproof.Proof, *problem) {
	ctx, cancel := context.WithTimeout(ctx, x.g.cfg.Timeout)
	defer cancel()
	admitted, p := x.admit(ctx, sizes, kindQuery|withProof)
	if p != nil {
		return nil, p
	}
	defer x.g.leave(admitted)
	detached, stop := detach(ctx)
	defer stop()
	proof, err := x.g.cluster.prove(detached, q, 0)
	if err != nil {
		admitted.call.noteOutcome(0, err)
		return nil, explain(err)
	}
	sizes.note(proof.Size())
	admitted.call.noteOutcome(len(proof.Answer), nil)
	return proof, nil
}

package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// This file simulates certified results (spec X3). A RESULT counts for the replica whose link it arrives on, so its
// signature is left out.

// proof is a statement about a result for which a client collects signatures.
type proof struct {
	claim   message.Result
	session message.SessionID
	number  uint64
	k       *caller.Certification // nil if the claim is forged
	signers []message.ReplicaID
	lost    bool // a correct replica has had a reason not to sign
}

// withProofs has clients certify their results, in half of the runs at an interval that makes a lag of one block count.
func (g *gen) withProofs() {
	s := &g.s
	s.Proofs = len(s.Changes) == 0
	if s.Proofs && g.goal == nil && chance(g.src, "short", 50) {
		s.Interval = 1 + int(g.draw("interval", 2))
		s.Window = min(s.Window, s.Interval)
	}
}

// certify begins the proof of a call's result. The client also tries to cheat: it asks for a proof that another
// operation under the same number had that result.
func (c *simClient) certify(x *caller.Call, result []byte) {
	q := x.Request()
	p := &proof{claim: message.Result{Seq: x.Seq(), Request: x.Digest(), Value: message.ResultDigest(result)}, session: q.Session, number: q.Number}
	p.k = c.caller.Certify(x.Ops()[0], c.w.now)
	p.k.Tag, c.proofs = p, append(c.proofs, p)

	other := message.Request{Client: c.key, Session: q.Session, Number: q.Number, Op: []byte("never submitted")}
	forged := &proof{claim: p.claim}
	forged.claim.Request = other.Digest(c.w.validator.Cluster())
	for i := range c.epochs.Members().Len() {
		c.askSigner(i, &message.Certify{Session: q.Session, Number: q.Number, Request: forged.claim.Request}, forged)
	}
	c.w.after(0, c.turn)
}

// Certify sends a CERTIFY. Package caller calls it.
func (c *simClient) Certify(q caller.Question) {
	c.askSigner(q.To, &q.Certify, c.caller.Certifying(q.Request).Tag.(*proof))
}

// askSigner asks a member to sign. A Byzantine replica signs the forged claims, and refuses the true ones.
func (c *simClient) askSigner(member int, q *message.Certify, p *proof) {
	h := c.w.hosts[c.epochs.Members().At(member).ID]
	c.w.links.send(c.linkEnd, h.at, q, action{run: func() {
		if h.core == nil {
			return
		}
		reply, refusal := h.app.Table().Certify(c.key, q)
		signed := message.Result{Seq: reply.Seq, Request: reply.Request, Value: message.ResultDigest(reply.Result)}
		switch {
		case h.liar != nil && p.k == nil:
			signed, refusal = p.claim, 0
		case h.liar != nil:
			refusal = message.RefusalForgotten
		case p.k != nil && refusal != message.RefusalUnexecuted && (refusal != 0 || !p.states(&signed)):
			c.checkUnsigned(h, p)
		}
		c.w.links.send(h.at, c.linkEnd, &signed, action{run: func() { c.onSigned(h.id, p, &signed, refusal) }})
	}})
}

// checkUnsigned checks why a replica does not sign a true claim. It may have started from a later session table, have dropped
// the reply, or have computed another result. Having lagged is no reason.
func (c *simClient) checkUnsigned(h *host, p *proof) {
	cached := h.app.Table().Judge(&message.Request{Client: c.key, Session: p.session, Number: p.number, Awaited: p.number})
	if !h.faulty && h.app.loaded < p.claim.Seq && cached.Cached && message.ResultDigest(cached.Reply.Result) == p.claim.Value {
		c.w.fail("X3", fmt.Sprintf("replica %d has executed request %d of client %d and has its result, but does not sign it", h.at, p.number, c.id))
	}
	p.lost = true
}

// checkSignable checks that a replica could sign the result of a client's operation that it has just executed. A client seldom
// asks a lagging replica, unless a faulty one withholds its signature at that very moment.
func (h *host) checkSignable(seq message.Seq, q *message.Request, o *session.Outcome) {
	unsignable := o.Verdict == session.Execute && q.Type == message.RequestOperation && o.Reply.Request.IsZero()
	if unsignable && h.w.isClient(q.Client) {
		h.w.fail("X3", fmt.Sprintf("replica %d executes an operation in block %d, and could not sign its result", h.at, seq))
	}
}

// awaitsProof reports whether the client still collects a proof that the correct replicas can give.
func (c *simClient) awaitsProof() bool {
	return slices.ContainsFunc(c.proofs, func(p *proof) bool { return !p.lost })
}

// onSigned counts a signature or a refusal. No proof of a forged claim may become complete.
func (c *simClient) onSigned(from message.ReplicaID, p *proof, m *message.Result, refusal message.Refusal) {
	right := refusal == 0 && p.states(m)
	if right && !slices.Contains(p.signers, from) {
		p.signers = append(p.signers, from)
	}
	complete := p.complete(c.epochs.Members())
	switch {
	case p.k == nil && complete:
		c.w.fail("X3", fmt.Sprintf("the signatures of replicas %v prove a result for an operation that client %d never submitted", p.signers, c.id))
	case !slices.Contains(c.proofs, p):
		return
	case refusal != 0:
		c.caller.Refused(p.k, c.index(from), refusal)
	default:
		c.caller.Signed(p.k, c.index(from), right)
	}
	if p.failed() && !p.lost && !c.w.sc.Beyond {
		c.w.fail("X3", fmt.Sprintf("client %d gets no proof for request %d: %s", c.id, p.number, c.caller.Why(p.k)))
	}
	c.w.Sometimes(resultProven, complete)
	c.releaseProofs(func(o *proof) bool { return o == p && complete || o.failed() })
	c.turn()
}

// states reports whether a RESULT says what the proof claims.
func (p *proof) states(m *message.Result) bool {
	return m.Seq == p.claim.Seq && m.Request == p.claim.Request && m.Value == p.claim.Value
}

// complete reports whether the signers have enough voting power.
func (p *proof) complete(members *message.Members) bool {
	var power uint64
	for _, id := range p.signers {
		power += members.At(members.Index(id)).Power
	}
	return power >= members.Needed(message.KindResult)
}

func (p *proof) failed() bool { return p.k.Err() != nil }

// releaseProofs ends the certifications that are over, and reports whether there was any.
func (c *simClient) releaseProofs(over func(*proof) bool) bool {
	before := len(c.proofs)
	c.proofs = slices.DeleteFunc(c.proofs, func(p *proof) bool {
		if !over(p) {
			return false
		}
		c.caller.Release(p.k)
		return true
	})
	return len(c.proofs) < before
}

// checkAwaited checks that a request lets the replicas drop no reply whose proof the client still collects.
func (c *simClient) checkAwaited(r *message.Request) {
	for _, p := range c.proofs {
		if r.Session == p.session && r.Awaited > p.number {
			c.w.fail("X3", fmt.Sprintf("client %d acknowledges request %d while it collects the proof of its result", c.id, p.number))
		}
	}
}

package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// contradiction returns a signed vote of the same kind, view and sequence number for another chain, or nil if m is not
// a vote.
func (e *Env) contradiction(m message.Message) message.Message {
	switch m := m.(type) {
	case *message.Prepare:
		c := *m
		c.Chain = m.Chain.Extend(m.Chain)
		return e.signed(&c)
	case *message.Commit:
		c := *m
		c.Chain = m.Chain.Extend(m.Chain)
		return e.signed(&c)
	}
	return nil
}

// newVoteTwice contradicts each of its votes at once. It breaks replicas that count votes and not signers. The votes
// are evidence against it (A08).
func newVoteTwice(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		e.Send(to, m)
		if c := e.contradiction(m); c != nil {
			e.Send(to, c)
		}
	}
}

// newHideVote sends half of the replicas a contradicting vote first and the true one 20 ms later. It breaks replicas
// that keep the first vote of a signer and ignore the second: the vote that the quorum needs never counts (A27; PR 210
// of tendermint).
func newHideVote(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		c := e.contradiction(m)
		if c == nil || !e.upper(to) {
			e.Send(to, m)
			return
		}
		e.Send(to, c)
		e.After(20*clock.Millisecond, func() { e.Send(to, m) })
	}
}

// newLowVote replaces its vote with one for an older point of the same chain. That point is below the base if such a
// point is known (spec N3), and in half of the cases it also becomes the vote's base. It breaks replicas that count
// votes below their base, or that count votes of different bases together.
func newLowVote(e *Env) Sender {
	past := map[message.Seq]message.Digest{}
	return insteadOf(e, func(to message.ReplicaID, p *message.Prepare) {
		putBounded(past, p.Seq, p.Chain)
		low := *p
		for s, d := range past { // order: a maximum
			if s < p.Base && (low.Seq >= p.Base || s > low.Seq) {
				low.Seq, low.Chain = s, d
			}
		}
		if e.Draw("true-base", 2) == 0 {
			low.Base = min(low.Base, low.Seq)
		}
		e.Send(to, e.signed(&low))
	})
}

// newOtherBase votes with wrong bases. It breaks replicas that count votes by sequence number alone (spec N3).
func newOtherBase(e *Env) Sender {
	return insteadOf(e, func(to message.ReplicaID, p *message.Prepare) {
		if e.Draw("true", 3) == 0 {
			e.Send(to, p)
			return
		}
		c := *p
		c.Base = message.Seq(e.Draw("base", uint64(p.Seq)+1))
		e.Send(to, e.signed(&c))
	})
}

// newFarVotes adds votes for distant sequence numbers and views, on chains that do not exist. It breaks replicas that
// store votes for unknown blocks (A51).
func newFarVotes(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		e.Send(to, m)
		switch m := m.(type) {
		case *message.Prepare:
			c := *m
			c.View, c.Seq = message.View(e.anyNumber(uint64(m.View))), m.Base+message.Seq(e.anyNumber(uint64(m.Seq-m.Base)))
			if e.Draw("here", 2) == 0 {
				c.View, c.Seq = m.View, m.Seq+1+message.Seq(e.Draw("near", 8))
			}
			c.Chain = e.randomDigest()
			e.Send(to, e.signed(&c))
		case *message.Commit:
			c := *m
			c.View, c.Seq, c.Chain = message.View(e.anyNumber(uint64(m.View))), message.Seq(e.anyNumber(uint64(m.Seq))), e.randomDigest()
			e.Send(to, e.signed(&c))
		}
	}
}

// newZeroChain adds votes for the zero digest. It breaks replicas that confuse a missing digest with a zero one.
func newZeroChain(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		e.Send(to, m)
		switch m := m.(type) {
		case *message.Prepare:
			c := *m
			c.Seq, c.Chain = m.Base+message.Seq(e.Draw("seq", uint64(m.Seq-m.Base)+4)), message.Digest{}
			e.Send(to, e.signed(&c))
		case *message.Commit:
			c := *m
			c.Seq, c.Chain = message.Seq(e.Draw("seq", uint64(m.Seq)+4)), message.Digest{}
			e.Send(to, e.signed(&c))
		}
	}
}

// newWithhold sends COMMITs, NEW-VIEWs and proofs of decisions to one victim only. It breaks view changes that lose
// what only one replica decided (A14, WithholdCommit of go-f3).
func newWithhold(e *Env) Sender {
	victim := e.victim()
	return func(to message.ReplicaID, m message.Message) {
		switch m.(type) {
		case *message.Commit, *message.NewView, *message.CommitCert, *message.Blocks:
			if e.member(to) && to != victim {
				return
			}
		}
		e.Send(to, m)
	}
}

// newLateCommit delays each COMMIT until the next one. It breaks replicas that forget the votes of a view that they
// left.
func newLateCommit(e *Env) Sender {
	held := make(map[message.ReplicaID]message.Message)
	return func(to message.ReplicaID, m message.Message) {
		if c, ok := m.(*message.Commit); ok {
			old := held[to]
			held[to] = c
			if old == nil {
				return
			}
			m = old
		}
		e.Send(to, m)
	}
}

// newHastyCommit sends a COMMIT with each PREPARE, without a certificate. It breaks replicas that decide on fewer
// COMMITs than a quorum.
func newHastyCommit(e *Env) Sender {
	return alongWith(e, func(to message.ReplicaID, p *message.Prepare) {
		e.Send(to, e.signed(&message.Commit{Epoch: p.Epoch, View: p.View, Seq: p.Seq, Chain: p.Chain}))
	})
}

// newYesMan sends all replicas a vote for every block that any replica votes for, in addition to its core's votes. It
// counts in both halves of a partition, so it breaks quorums that intersect only in faulty replicas (A13).
func newYesMan(e *Env) Sender {
	said := make(map[message.Digest]bool)
	e.OnReceive(func(_ message.ReplicaID, m message.Message) bool {
		switch m := m.(type) {
		case *message.Prepare:
			if d := m.Chain; !said[d] {
				said[d] = true
				c := *m
				e.Broadcast(e.signed(&c))
				e.Broadcast(e.signed(&message.Commit{Epoch: m.Epoch, View: m.View, Seq: m.Seq, Chain: m.Chain}))
			}
		}
		return false
	})
	return e.Send
}

// newOtherCluster signs as a member of another cluster with the same keys. It breaks signatures that do not cover the
// cluster: votes of a test system would count in production (A22).
func newOtherCluster(e *Env) Sender {
	other := message.NewDoor(e.Root().Chain, e.Members(), nil, true, message.Limits{})
	return func(to message.ReplicaID, m message.Message) {
		var c message.Signed
		switch m := m.(type) {
		case *message.Prepare:
			v := *m
			c = &v
		case *message.Commit:
			v := *m
			c = &v
		case *message.Checkpoint:
			v := *m
			c = &v
		default:
			e.Send(to, m)
			return
		}
		if _, err := other.Sign(e.Key, e.Self, c); err == nil {
			e.Send(to, c)
		}
	}
}

// newCrossKind sends votes with the signature of the other kind of vote. It breaks signatures that do not cover the
// kind (A22).
func newCrossKind(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		e.Send(to, m)
		switch m := m.(type) {
		case *message.Prepare:
			e.Send(to, &message.Commit{Epoch: m.Epoch, View: m.View, Seq: m.Seq, Chain: m.Chain, Signer: e.Self, Sig: m.Sig})
		case *message.Commit:
			e.Send(to, &message.Prepare{Epoch: m.Epoch, View: m.View, Base: m.Seq, Seq: m.Seq, Chain: m.Chain, Signer: e.Self, Sig: m.Sig})
		}
	}
}

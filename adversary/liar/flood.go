package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// newSilent sends nothing. It breaks replicas that wait for all n.
func newSilent(*Env) Sender { return func(message.ReplicaID, message.Message) {} }

// delayed delays each message by a random time up to most. It breaks timers that adapt to one peer, and code that
// relies on the order of messages.
func delayed(most clock.Duration) func(*Env) Sender {
	return func(e *Env) Sender {
		return func(to message.ReplicaID, m message.Message) {
			e.After(clock.Duration(e.Draw("delayed", uint64(most)+1)), func() { e.Send(to, m) })
		}
	}
}

// newDelay draws its longest delay once.
func newDelay(e *Env) Sender {
	return delayed(clock.Duration(10+e.Draw("delay-by", 400)) * clock.Millisecond)(e)
}

// newReplay repeats old messages between new ones. It breaks replicas that assume that the last message to arrive is
// the newest (A22).
func newReplay(e *Env) Sender {
	var old []message.Message
	return func(to message.ReplicaID, m message.Message) {
		e.Send(to, m)
		if len(old) < 64 {
			old = append(old, m)
		} else if e.Draw("keep", 4) == 0 {
			old[e.Draw("slot", 64)] = m
		}
		if e.Draw("replay", 3) == 0 {
			e.Send(to, old[e.Draw("which", uint64(len(old)))])
		}
	}
}

// newFuture sends many votes and proposals for future views and sequence numbers, each different and validly signed,
// and as primary many blocks without a signature. It breaks unbounded buffers for future messages (A51, Spam of go-f3).
func newFuture(e *Env) Sender {
	next := uint64(0)
	return alongWith(e, func(to message.ReplicaID, p *message.Prepare) {
		for range 8 {
			next++
			v, s := p.View+message.View(1+next%7), p.Seq+message.Seq(next)
			d := p.Chain.Extend(p.Chain)
			e.Send(to, e.signed(&message.Prepare{Epoch: p.Epoch, View: v, Base: p.Seq, Seq: s, Chain: d}))
			e.Send(to, e.signed(&message.Commit{Epoch: p.Epoch, View: v, Seq: s, Chain: d}))
			h := message.Header{Epoch: p.Epoch, View: v, Seq: s, PayloadKind: message.PayloadBatch, PayloadHash: message.HashSHA256}
			e.Send(to, &message.PrePrepare{Parent: d, Header: h})
		}
		if e.Members().Primary(p.View) == e.Self {
			e.proposeUnsigned(to, p)
		}
	})
}

// proposeUnsigned proposes blocks within the window of the current view, and never signs them.
func (e *Env) proposeUnsigned(to message.ReplicaID, p *message.Prepare) {
	for range 12 {
		h := message.Header{
			Epoch: p.Epoch, View: p.View, Seq: p.Seq + 1 + message.Seq(e.Draw("ahead", 8)), PayloadKind: message.PayloadBatch,
			PayloadHash: message.HashSHA256, PayloadDigest: e.randomDigest(),
		}
		e.Send(to, &message.PrePrepare{Parent: p.Chain, Header: h})
	}
}

// newBadSignatures sends four copies of each vote with a wrong signature. It breaks replicas that verify signatures
// before checking whether a vote still matters (A52).
func newBadSignatures(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		if s, ok := m.(message.Signed); ok {
			for range 4 {
				if c := corrupted(s); c != nil {
					e.Send(to, c)
				}
			}
		}
		e.Send(to, m)
	}
}

// corrupted returns a copy of a vote with a wrong signature, or nil for other messages.
func corrupted(m message.Signed) message.Message {
	switch m := m.(type) {
	case *message.Prepare:
		c := *m
		c.Sig = flip(m.Sig)
		return &c
	case *message.Commit:
		c := *m
		c.Sig = flip(m.Sig)
		return &c
	case *message.ViewChange:
		c := *m
		c.Sig = flip(m.Sig)
		return &c
	}
	return nil
}

// newMasks forwards others' votes, and sends its own in others' names. It breaks replicas that confuse the sender with
// the signer in the message: votes of correct replicas would count before these send them, or count twice (A52, A70).
func newMasks(e *Env) Sender {
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		s, ok := m.(message.Signed)
		if !ok {
			return false
		}
		if id, _ := s.Author(); id == from { // otherwise Byzantine replicas would forward it endlessly
			e.each(func(to message.ReplicaID) {
				if to != from {
					e.Send(to, s)
				}
			})
		}
		return false
	})
	return alongWith(e, func(to message.ReplicaID, p *message.Prepare) {
		c := *p
		c.Chain = c.Chain.Extend(c.Chain)
		e.Sign(&c)
		c.Signer = e.victim()
		e.Send(to, &c)
	})
}

// newOverflow sends votes, reports and claims with numbers close to 0, 2^62, 2^63 and 2^64. It breaks sums that
// overflow, indexes, and loops up to a peer's number (A12; BFT-SMaRt b7533c7a).
func newOverflow(e *Env) Sender {
	edge := func() uint64 { return 1<<(62+e.Draw("edge", 3)) - 2 + e.Draw("next", 4) } // 1<<64 is 0
	return func(to message.ReplicaID, m message.Message) {
		e.Send(to, m)
		switch m := m.(type) {
		case *message.Prepare:
			e.Send(to, e.signed(&message.Prepare{View: message.View(edge()), Base: message.Seq(edge()), Seq: message.Seq(edge()), Chain: m.Chain}))
			e.Send(to, e.signed(&message.Prepare{View: m.View, Base: m.Base, Seq: message.Seq(edge()), Chain: m.Chain}))
			e.Send(to, e.signed(&message.Commit{View: m.View, Seq: message.Seq(edge()), Chain: m.Chain}))
			e.Send(to, &message.PrePrepare{Parent: m.Chain, Header: message.Header{View: m.View, Seq: message.Seq(edge()), PayloadSize: 1<<32 - 1, PayloadKind: 1, PayloadHash: 1}})
		case *message.Status:
			v := message.View(edge())
			e.Send(to, e.signed(&message.Suspect{View: v, Decided: message.Seq(edge())}))
			e.Send(to, e.signed(&message.ViewChange{View: v, Rank: message.Rank{View: v - 1, Seq: message.Seq(edge())}, Chain: e.Root().Chain}))
			e.Send(to, &message.Status{Entered: v, Target: v, Tip: message.Seq(edge()), Decided: message.Seq(edge()), Stable: message.Seq(edge()), Nonce: edge(), Echo: edge()})
			e.Send(to, &message.Fetch{From: message.Point{Seq: message.Seq(edge())}, Want: message.Point{Seq: message.Seq(edge()), Chain: e.Root().Chain}, Bodies: true})
			e.Send(to, &message.FetchView{View: v})
		}
	}
}

// newAmplify sends small messages that are expensive to handle: answers that consist only of headers, certificates with
// the longest list of links, lists at their limit. It breaks decoders that allocate an announced size, and verifiers
// that check signatures before they count them (A53; CometBFT 5946).
func newAmplify(e *Env) Sender {
	n := 0
	return func(to message.ReplicaID, m message.Message) {
		e.Send(to, m)
		p, ok := m.(*message.Prepare)
		n++
		if !ok || n%8 != 0 {
			return
		}
		limits := e.Door.Limits()
		long := &message.CommitCert{Epoch: p.Epoch, View: p.View, Seq: p.Seq, Chain: p.Chain, Links: make([]message.Digest, limits.Links)}
		vote := message.CertVote{Signer: e.Self, Seq: p.Seq + message.Seq(limits.Links), Sig: p.Sig}
		for range e.Members().Len() {
			long.Votes = append(long.Votes, vote)
		}
		e.Send(to, long)
		blocks := &message.Blocks{From: p.Point(), Links: long.Links}
		for i := range limits.Blocks {
			h := message.Header{Epoch: p.Epoch, View: p.View, Seq: p.Seq + 1 + message.Seq(i), PayloadKind: 1, PayloadHash: 1}
			blocks.Blocks = append(blocks.Blocks, message.BlockData{Header: h})
		}
		e.Send(to, blocks)
		e.Send(to, &message.Requests{List: make([]message.Request, 256)})
	}
}

// newKaleidoscope passes each message to a randomly chosen behaviour, or delays it. Its core receives all messages,
// whatever these behaviours want to hide.
func newKaleidoscope(e *Env) Sender {
	c := *e
	c.onReceive = func(f func(from message.ReplicaID, m message.Message) bool) {
		e.onReceive(func(from message.ReplicaID, m message.Message) bool {
			f(from, m)
			return false
		})
	}
	var all []Sender
	for i := range independent {
		all = append(all, independent[i].New(&c))
	}
	return func(to message.ReplicaID, m message.Message) {
		if e.Draw("late", 8) == 0 {
			e.After(clock.Duration(e.Draw("late-by", uint64(300*clock.Millisecond))), func() { e.Send(to, m) })
			return
		}
		all[e.Draw("which", uint64(len(all)))](to, m)
	}
}

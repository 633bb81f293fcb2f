package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// newStaleAnswers answers pulls with several invalid answers and an older one. It breaks replicas that wait for a
// single source (A39, A44).
func newStaleAnswers(e *Env) Sender {
	var old *message.Blocks
	return insteadOf(e, func(to message.ReplicaID, b *message.Blocks) {
		for k := e.Draw("answers", 4); k > 0; k-- {
			e.Send(to, e.spoil(b))
		}
		if old != nil {
			e.Send(to, old)
		}
		old = b
		if e.Draw("honest", 4) == 0 {
			e.Send(to, b)
		}
	})
}

// spoil returns a copy of an answer with wrong headers.
func (e *Env) spoil(b *message.Blocks) *message.Blocks {
	c := &message.Blocks{From: b.From, Prepare: b.Prepare}
	if e.Draw("from", 3) == 0 {
		c.From.Chain = e.randomDigest()
	}
	for i := range b.Blocks {
		h := b.Blocks[i].Header
		h.PayloadDigest = e.randomDigest()
		h.View += message.View(e.Draw("view", 2)) << e.Draw("bits", 60)
		c.Blocks = append(c.Blocks, message.BlockData{Header: h})
	}
	if e.Draw("cut", 2) == 0 && len(c.Blocks) > 0 {
		c.Blocks[0] = b.Blocks[0] // the first block is correct
	}
	return c
}

// newOldProof answers pulls of decided blocks with the first proof that it ever sent, valid but old, and sometimes with
// the blocks of that time. It breaks replicas that install anything certified without checking what the certificate
// covers (A42).
func newOldProof(e *Env) Sender {
	var first *message.Blocks
	return insteadOf(e, func(to message.ReplicaID, b *message.Blocks) {
		if b.Stable == nil && b.Commit == nil {
			e.Send(to, b)
			return
		}
		if first == nil {
			first = b
		}
		if e.Draw("blocks", 2) == 0 {
			e.Send(to, first)
		}
		c := *b
		c.Links, c.Commit, c.Stable = first.Links, first.Commit, first.Stable
		e.Send(to, &c)
	})
}

// newFalseProof answers pulls with certificates, links or votes of the primary that do not belong to the blocks. It
// breaks replicas that check the proof and the blocks, but not that they belong together (A24).
func newFalseProof(e *Env) Sender {
	var last message.Blocks // the previous answer, for its proofs
	return insteadOf(e, func(to message.ReplicaID, b *message.Blocks) {
		c := *b
		switch e.Draw("false", 4) {
		case 0:
			c.Commit, c.Stable = last.Commit, last.Stable
		case 1:
			c.Links = append(b.Links[:len(b.Links):len(b.Links)], e.randomDigest())
		case 2:
			c.Prepare = last.Prepare
		case 3:
			c.From.Chain = e.randomDigest()
		}
		last = *b
		e.Send(to, &c)
	})
}

// newMadeUp answers pulls of decided blocks with invented blocks under the real certificate. It claims to have one
// block more than it has, so that others ask it. It breaks replicas that treat a certificate as proof of all blocks in
// the message (A24, A42).
func newMadeUp(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		switch b := m.(type) {
		case *message.Status:
			c := *b
			c.Decided, c.Tip = c.Decided+1, max(c.Tip, c.Decided+1)
			m = &c
		case *message.Blocks:
			if b.Commit == nil && b.Stable == nil || len(b.Blocks) == 0 {
				break
			}
			c := *b
			c.Blocks = append([]message.BlockData(nil), b.Blocks...)
			withBodies := e.Draw("bodies", 2) == 1
			for i := int(e.Draw("from", uint64(len(c.Blocks)))); i < len(c.Blocks); i++ {
				if withBodies {
					c.Blocks[i].Header.View++ // it keeps a valid body, without which a range would not count
					continue
				}
				c.Blocks[i] = message.BlockData{Header: c.Blocks[i].Header}
				c.Blocks[i].Header.PayloadDigest = e.randomDigest()
			}
			m = &c
		}
		e.Send(to, m)
	}
}

// newDrip answers pulls late and with one block at a time. It breaks replicas that stay with one source as long as it
// answers (A44; CometBFT 5860).
func newDrip(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		if b, ok := m.(*message.Blocks); ok && len(b.Blocks) > 0 {
			c := &message.Blocks{From: b.From, Blocks: b.Blocks[:1], Prepare: b.Prepare}
			e.After(clock.Duration(20+e.Draw("drip", 100))*clock.Millisecond, func() { e.Send(to, c) })
			return
		}
		e.Send(to, m)
	}
}

// newHeadersOnly answers pulls with nothing but headers. It breaks new primaries that take headers for progress, and
// then ask other members only for the blocks above them (spec V3).
func newHeadersOnly(e *Env) Sender {
	return insteadOf(e, func(to message.ReplicaID, b *message.Blocks) {
		c := &message.Blocks{From: b.From, Links: b.Links}
		for i := range b.Blocks {
			c.Blocks = append(c.Blocks, message.BlockData{Header: b.Blocks[i].Header})
		}
		e.Send(to, c)
	})
}

// newBait sends everyone an answer with the header of each block that is proposed, which closes their outstanding
// pulls. It breaks replicas that then send it all pulls for that block, because the other peers seem busy (spec N9).
func newBait(e *Env) Sender {
	e.OnReceive(func(_ message.ReplicaID, m message.Message) bool {
		if p, ok := m.(*message.PrePrepare); ok {
			from := message.Point{Seq: p.Header.Seq - 1, Chain: p.Parent}
			e.Broadcast(&message.Blocks{From: from, Blocks: []message.BlockData{{Header: p.Header}}})
		}
		return false
	})
	return e.Send
}

// newUnasked sends its answers to everyone. It breaks replicas that process answers to requests that they did not send
// (A44).
func newUnasked(e *Env) Sender {
	return alongWith(e, func(to message.ReplicaID, b *message.Blocks) {
		e.each(func(other message.ReplicaID) {
			if other != to {
				e.Send(other, b)
			}
		})
	})
}

// newStatusLiar claims to be far ahead or far behind at random. It breaks replicas that trust such claims (A40).
func newStatusLiar(e *Env) Sender {
	return insteadOf(e, func(to message.ReplicaID, s *message.Status) {
		for k := e.Draw("statuses", 4); k > 0; k-- {
			c := *s
			c.Entered, c.Target = message.View(e.anyNumber(uint64(s.Entered))), message.View(e.anyNumber(uint64(s.Target)))
			c.Tip, c.Certified = message.Seq(e.anyNumber(uint64(s.Tip))), message.Seq(e.anyNumber(uint64(s.Certified)))
			c.Decided, c.Stable = message.Seq(e.anyNumber(uint64(s.Decided))), message.Seq(e.anyNumber(uint64(s.Stable)))
			c.Nonce = e.Draw("nonce", 3)
			if e.Draw("echo", 2) == 0 {
				c.Echo += e.Draw("echo-by", 8)
			}
			e.Send(to, &c)
		}
	})
}

// newHeightLie mostly claims to have decided a little more than it has, sometimes less, and answers no pull. It breaks
// replicas that follow the peer with the highest claim, and timers that stop while a replica is behind (A40;
// CVE-2025-24371; spec T1).
func newHeightLie(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		switch m := m.(type) {
		case *message.Blocks:
			return
		case *message.Status:
			c := *m
			ahead := message.Seq(1 + e.Draw("ahead", 8))
			if e.Draw("less", 3) == 0 {
				c.Decided, c.Stable = c.Decided/2, c.Stable/2
			} else {
				c.Decided, c.Tip, c.Certified, c.Stable = c.Decided+ahead, c.Tip+ahead, c.Certified+ahead, c.Decided
			}
			e.Send(to, &c)
			return
		}
		e.Send(to, m)
	}
}

// newFeignLag claims three quarters of the cluster's pace, at which the primary rests for it. Its goal is to slow the
// cluster down, or to have the primary replaced for resting (spec B6).
func newFeignLag(e *Env) Sender {
	return insteadOf(e, func(to message.ReplicaID, s *message.Status) {
		c := *s
		c.Tip = s.Decided * 3 / 4
		e.Send(to, &c)
		e.Send(to, &message.Fetch{From: message.Point{Seq: c.Tip}, Bodies: true})
	})
}

// newAskAll keeps asking everyone for blocks and views, most of which do not exist. It breaks replicas that answer
// without a limit (A44, A52).
func newAskAll(e *Env) Sender {
	return alongWith(e, func(to message.ReplicaID, s *message.Status) {
		for k := e.Draw("asks", 8); k > 0; k-- {
			from := message.Point{Seq: message.Seq(e.anyNumber(uint64(s.Decided))), Chain: e.randomDigest()}
			want := message.Point{Seq: message.Seq(e.anyNumber(uint64(s.Tip))), Chain: e.randomDigest()}
			if e.Draw("decided", 2) == 0 {
				want = message.Point{}
			}
			e.Send(to, &message.Fetch{From: from, Want: want, Bodies: e.Draw("bodies", 2) == 0})
			e.Send(to, &message.FetchView{View: message.View(e.Draw("view", uint64(s.Entered)+1))})
		}
	})
}

// newReflect keeps asking for the largest possible answers: all blocks from the root on with their bodies, and the
// newest NEW-VIEW. It breaks replicas that answer small requests with large answers without a limit (A69).
func newReflect(e *Env) Sender {
	return alongWith(e, func(to message.ReplicaID, _ *message.Status) {
		for range 8 {
			e.Send(to, &message.Fetch{From: e.Root(), Bodies: true})
		}
		e.Send(to, &message.FetchView{Epoch: e.Members().Epoch()})
	})
}

// newMirage claims to have decided blocks that nobody has, and occasionally answers a pull, late, with the header of
// such a block. It breaks replicas that keep asking all peers for these blocks and meanwhile none for existing ones
// (spec N9).
func newMirage(e *Env) Sender {
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		f, ok := m.(*message.Fetch)
		if !ok {
			return false
		}
		if e.Draw("answer", 30) == 0 {
			h := message.Header{View: e.core.Entered, Seq: f.From.Seq + 1, PayloadKind: message.PayloadBatch, PayloadDigest: e.randomDigest()}
			e.After(clock.Duration(e.Draw("late", 100))*clock.Millisecond, func() {
				e.Send(from, &message.Blocks{From: f.From, Blocks: []message.BlockData{{Header: h}}})
			})
		}
		return true
	})
	return insteadOf(e, func(to message.ReplicaID, s *message.Status) {
		c := *s
		c.Decided += 8
		c.Tip, c.Certified = max(c.Tip, c.Decided), max(c.Certified, c.Decided)
		e.Send(to, &c)
	})
}

package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// newPartial sends no proposals to one victim. It breaks replicas that cannot fetch missing blocks: the victim gets
// votes for blocks that it does not have.
func newPartial(e *Env) Sender {
	victim := e.victim()
	return func(to message.ReplicaID, m message.Message) {
		if to == victim {
			switch m.(type) {
			case *message.PrePrepare, *message.Body, *message.Prepare, *message.Blocks:
				return
			}
		}
		e.Send(to, m)
	}
}

// newNoBodies signs headers whose bodies never arrive. It breaks replicas that vote for headers, and replicas that wait
// for a block that nobody has.
func newNoBodies(e *Env) Sender {
	hidden := e.Draw("all", 2) == 0
	return func(to message.ReplicaID, m message.Message) {
		switch m := m.(type) {
		case *message.Body:
			if hidden || e.upper(to) {
				return
			}
		case *message.Blocks:
			c := *m
			c.Blocks = append([]message.BlockData(nil), m.Blocks...)
			for i := range c.Blocks {
				c.Blocks[i].Raw, c.Blocks[i].Payload = nil, nil
			}
			e.Send(to, &c)
			return
		}
		e.Send(to, m)
	}
}

// newTease sends one victim a header that nobody else has, with the primary's signature, and sends it no COMMITs. It
// breaks replicas that pull in a fixed order.
func newTease(e *Env) Sender {
	victim := e.victim()
	return func(to message.ReplicaID, m message.Message) {
		if to != victim {
			e.Send(to, m)
			return
		}
		switch m := m.(type) {
		case *message.PrePrepare:
			h := m.Header
			h.PayloadDigest = e.randomDigest()
			c := &message.PrePrepare{Parent: m.Parent, Header: h}
			at := c.Point()
			e.Send(to, c)
			e.Send(to, e.signed(&message.Prepare{View: h.View, Base: e.base(h.View), Seq: at.Seq, Chain: at.Chain}))
			return
		case *message.Body, *message.Prepare, *message.Commit, *message.Blocks:
			return
		}
		e.Send(to, m)
	}
}

// newBeyond proposes blocks above the window, with gaps, or on chains that do not exist. It breaks replicas that
// allocate memory by the sequence number of a header (A11, A12; Castro and Liskov, section 4.2).
func newBeyond(e *Env) Sender {
	return alongWith(e, func(to message.ReplicaID, p *message.PrePrepare) {
		c := *p
		c.Header.Seq = message.Seq(e.anyNumber(uint64(p.Header.Seq)))
		if e.Draw("parent", 2) == 0 {
			c.Parent = e.randomDigest()
		}
		c.Header.PayloadDigest = e.randomDigest()
		e.Send(to, &c)
		if at := c.Point(); at.Seq > 0 && at.Seq < 1<<62 && e.Draw("sign", 3) == 0 {
			e.Send(to, e.signed(&message.Prepare{View: p.Header.View, Base: e.base(p.Header.View), Seq: at.Seq, Chain: at.Chain}))
		}
	})
}

// newUsurp proposes signed blocks in views that others lead, on top of the block that it voted for. Half of them have
// no body. It breaks replicas that accept a block because its view and sequence number are right, and then reject the
// real primary's block (A08).
func newUsurp(e *Env) Sender {
	b := newHistory(e)
	var last *message.Prepare
	var block message.Body
	return alongWith(e, func(to message.ReplicaID, p *message.Prepare) {
		if b.body == nil || e.Members().Primary(p.View) == e.Self {
			return
		}
		if p != last {
			last, block = p, message.Body{Parent: p.Chain, Raw: b.body}
			if e.Draw("hollow", 2) == 0 {
				block.Raw = nil
			}
			block.Header = message.Header{
				Epoch: p.Epoch, View: p.View, Seq: p.Seq + 1, PayloadKind: message.PayloadBatch,
			}
			block.Header.SetPayload(b.body)
		}
		e.proposeTo(to, p.Base, block)
	})
}

// proposeTo sends a block with the Byzantine replica's signature. It sends the body only if b.Raw is not nil.
func (e *Env) proposeTo(to message.ReplicaID, base message.Seq, b message.Body) {
	x := &message.PrePrepare{Parent: b.Parent, Header: b.Header}
	e.Send(to, x)
	if b.Raw != nil {
		e.Send(to, &b)
	}
	h := &b.Header
	e.Send(to, e.signed(&message.Prepare{Epoch: h.Epoch, View: h.View, Base: base, Seq: h.Seq, Chain: x.Point().Chain}))
}

// newBackStep occasionally proposes and signs a different block with the sequence number and parent of its last one. It
// breaks replicas that move their tip to the newest proposal (A13).
func newBackStep(e *Env) Sender {
	var last *message.Body
	return alongWith(e, func(_ message.ReplicaID, x *message.Body) {
		if last == x {
			return
		}
		if last != nil && last.Header.View == x.Header.View && e.Draw("back", 4) == 0 {
			h, raw := repacked(last, x.Raw)
			e.each(func(to message.ReplicaID) {
				e.proposeTo(to, e.base(h.View), message.Body{Parent: last.Parent, Header: h, Raw: raw})
			})
		}
		last = x
	})
}

// newOverfill, at a random block of a view that it leads, proposes blocks up to the high watermark and beyond, ignoring
// its window, and then nothing more in that view. It breaks view changes that need a new block to certify the inherited
// ones, because the window is full (A11; spec N2).
func newOverfill(e *Env) Sender {
	filled := make(map[message.View]bool)
	return func(to message.ReplicaID, m message.Message) {
		switch m := m.(type) {
		case *message.Body:
			if v := m.Header.View; !filled[v] && e.Draw("overfill", 4) == 0 {
				putBounded(filled, v, true)
				e.each(func(to message.ReplicaID) { e.proposeRow(to, m) })
				return
			}
			if filled[m.Header.View] {
				return
			}
		case *message.PrePrepare:
			if filled[m.Header.View] {
				return
			}
		case *message.Prepare:
			if filled[m.View] && e.Members().Primary(m.View) == e.Self {
				return
			}
		case *message.Blocks:
			if p := m.Prepare; p != nil && p.Signer == e.Self && filled[p.View] {
				return // its core is already on another chain
			}
		}
		e.Send(to, m)
	}
}

// proposeRow sends a block and 63 more on top of it, all with the same payload.
func (e *Env) proposeRow(to message.ReplicaID, first *message.Body) {
	const many = 64
	b := *first
	for range many {
		e.proposeTo(to, e.base(b.Header.View), b)
		b.Parent = b.Parent.Extend(b.Header.Digest())
		b.Header.Seq++
	}
}

// slowDrip returns a primary that delays each proposal by d, just below the others' timeout. It breaks timers that any
// progress restarts, or that adapt to the primary (A45; Aardvark, Prime).
func slowDrip(d clock.Duration) func(*Env) Sender {
	return func(e *Env) Sender {
		return func(to message.ReplicaID, m message.Message) {
			switch m := m.(type) {
			case *message.PrePrepare, *message.Body:
				e.After(d, func() { e.Send(to, m) })
				return
			case *message.Prepare:
				if e.Members().Primary(m.View) == e.Self {
					e.After(d, func() { e.Send(to, m) })
					return
				}
			}
			e.Send(to, m)
		}
	}
}

// newLateBodies signs headers at once and sends the bodies much later. It breaks replicas that wait for a single source
// of a body.
func newLateBodies(e *Env) Sender {
	return insteadOf(e, func(to message.ReplicaID, b *message.Body) {
		e.After(clock.Duration(50+e.Draw("late", 200))*clock.Millisecond, func() { e.Send(to, b) })
	})
}

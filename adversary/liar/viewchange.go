package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// newLowReport hides its certificates from each new primary. It breaks primaries that use the first summaries to arrive
// (A04).
func newLowReport(e *Env) Sender {
	return insteadOf(e, func(to message.ReplicaID, vc *message.ViewChange) {
		c := e.emptyReport(vc.View)
		e.Send(to, &c)
	})
}

// newHighReport reports certificates that it does not have. It breaks primaries that wait for the certificate of the
// highest report (A09).
func newHighReport(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		if vc, ok := m.(*message.ViewChange); ok && e.Draw("lie", 3) > 0 {
			c := *vc
			c.Rank.View = c.View - 1 - message.View(e.Draw("rank", uint64(c.View)))
			c.Rank.Seq, c.Chain = message.Seq(e.anyNumber(uint64(vc.Rank.Seq))), e.randomDigest()
			m = e.signed(&c)
		}
		e.Send(to, m)
	}
}

// newTwoReports sends different reports to the two halves of the replicas. It breaks view changes that use digests of
// summaries, because receivers have different ones (A02).
func newTwoReports(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		if vc, ok := m.(*message.ViewChange); ok && e.upper(to) {
			c := e.emptyReport(vc.View)
			m = &c
		}
		e.Send(to, m)
	}
}

// reporting returns a behaviour that reports and sends the certificates that forge returns. If forge returns nil it
// sends its core's report.
func reporting(e *Env, forge func(b *history, vc *message.ViewChange) *message.PrepareCert) Sender {
	b := newHistory(e)
	forged := make(map[message.View]*message.PrepareCert)
	return func(to message.ReplicaID, m message.Message) {
		b.record(m)
		switch vc := m.(type) {
		case *message.ViewChange:
			pc := forged[vc.View]
			if pc == nil {
				pc = forge(b, vc)
				putBounded(forged, vc.View, pc)
			}
			if pc != nil {
				c := *vc
				c.Rank, c.Chain = pc.Rank(), pc.Chain
				e.Send(to, e.signed(&c))
				e.Send(to, pc)
				return
			}
		case *message.PrepareCert:
			if forged[e.core.Target] != nil {
				return // do not send the real certificate
			}
		}
		e.Send(to, m)
	}
}

// newForgedCert reports and sends an invalid certificate, one block above that of its core, with its own signature in
// the name of all others. It breaks primaries that trust a report because some certificate came with it (A09).
func newForgedCert(e *Env) Sender {
	return reporting(e, func(_ *history, vc *message.ViewChange) *message.PrepareCert {
		pc := &message.PrepareCert{Epoch: vc.Epoch, View: vc.View - 1, Base: vc.Rank.Seq, Seq: vc.Rank.Seq + 1}
		pc.Chain = vc.Chain.Extend(vc.Chain)
		vote := message.Prepare{Epoch: pc.Epoch, View: pc.View, Base: pc.Base, Seq: pc.Seq, Chain: pc.Chain}
		e.Sign(&vote)
		for i := range e.quorum() {
			pc.Votes = append(pc.Votes, message.CertVote{Signer: e.Members().At(i).ID, Seq: pc.Seq, Sig: vote.Sig})
		}
		return pc
	})
}

// newWrongView reports a real certificate of an old view as one of the newest view. It breaks replicas that check a
// certificate against the view in which it arrives instead of its own (A07; go-ibft eea78df).
func newWrongView(e *Env) Sender {
	return reporting(e, func(b *history, vc *message.ViewChange) *message.PrepareCert {
		var old *message.PrepareCert
		for _, c := range b.certs { // order: a maximum
			if c.View+1 < vc.View && (old == nil || c.Rank().Compare(old.Rank()) > 0) {
				old = c
			}
		}
		if old == nil {
			return nil
		}
		pc := *old
		pc.View = vc.View - 1
		return &pc
	})
}

// newLowCut builds and reports certificates that are cut below their base, from valid votes of others and a low vote of
// its own. It sends no votes in views whose base is above the root. It breaks replicas that count votes below their
// base, because such a certificate outranks that of a decided block (spec N3).
func newLowCut(e *Env) Sender {
	report := reporting(e, func(b *history, vc *message.ViewChange) *message.PrepareCert {
		if pc := b.lowCut(); pc != nil && pc.View < vc.View {
			return pc
		}
		return nil
	})
	return func(to message.ReplicaID, m message.Message) {
		if p, ok := m.(*message.Prepare); !ok || p.Base == 0 {
			report(to, m)
		}
	}
}

// lowCut returns a certificate one block below the base of the newest view with enough known votes, or nil.
func (b *history) lowCut() *message.PrepareCert {
	p := b.newest(func(p prepareKey) bool { return p.base > 0 })
	if p.base == 0 {
		return nil
	}
	return b.cut(p, b.prepares[p], p.base-1)
}

// newest returns the key of the newest PREPAREs that satisfy fits and, with the Byzantine replica's, make a quorum.
func (b *history) newest(fits func(prepareKey) bool) (best prepareKey) {
	for p, votes := range b.prepares { // order: a maximum
		newer := p.view > best.view || p.view == best.view && p.base >= best.base
		if newer && fits(p) && len(votes) >= b.e.quorum()-1 {
			best = p
		}
	}
	return best
}

// cut returns a certificate at s from the PREPAREs of one key. The Byzantine replica's own vote is for s.
func (b *history) cut(p prepareKey, votes map[message.ReplicaID]*message.Prepare, s message.Seq) *message.PrepareCert {
	var top *message.Prepare
	for i := range b.e.Members().Len() {
		v := votes[b.e.Members().At(i).ID]
		if v != nil && v.Signer != b.e.Self && (top == nil || v.Seq > top.Seq) {
			top = v
		}
	}
	if top == nil || top.Seq < s {
		return nil
	}
	at, ok := b.below(top.Point(), top.Seq-s)
	if !ok {
		return nil
	}
	pc := &message.PrepareCert{Epoch: top.Epoch, View: p.view, Base: p.base, Seq: s, Chain: at.Chain}
	pc.Links, _ = b.links(at, top.Point())
	for i := range b.e.Members().Len() {
		id := b.e.Members().At(i).ID
		v := votes[id]
		if id == b.e.Self {
			v = &message.Prepare{Epoch: top.Epoch, View: p.view, Base: p.base, Seq: s, Chain: at.Chain}
			b.e.Sign(v)
		}
		if v == nil {
			continue
		}
		if _, ok := b.links(v.Point(), top.Point()); ok {
			pc.Votes = append(pc.Votes, message.CertVote{Signer: id, Seq: v.Seq, Sig: v.Sig})
		}
	}
	return pc
}

// newNewViewHalf sends each of its NEW-VIEWs to half of the replicas only. It breaks protocols that rely on the primary
// to make all replicas enter a view.
func newNewViewHalf(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		if v, ok := m.(*message.NewView); ok && v.Signer == e.Self && e.upper(to) {
			return
		}
		e.Send(to, m)
	}
}

// newSuspicious asks for other views constantly. It breaks replicas that leave a view because of one message (A49).
func newSuspicious(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		e.Send(to, m)
		if s, ok := m.(*message.Status); ok && s.Nonce != 0 {
			e.Send(to, e.signed(&message.Suspect{View: s.Target, Decided: s.Decided}))
			e.Send(to, new(e.emptyReport(s.Target+1+message.View(s.Nonce%3))))
		}
	}
}

// newStorm asks for the next four views with each STATUS, and sends a LEAVE that consists of its own SUSPECTs. It
// breaks replicas that join at f instead of f+1, that count messages and not signers, or that store them all (A49).
func newStorm(e *Env) Sender {
	return alongWith(e, func(to message.ReplicaID, s *message.Status) {
		l := &message.Leave{Epoch: s.Epoch, View: s.Target + 1}
		for v := s.Target; v < s.Target+4; v++ {
			x := message.Suspect{Epoch: s.Epoch, View: v}
			e.Sign(&x)
			c := e.emptyReport(v + 1)
			e.Send(to, &x)
			e.Send(to, &c)
			if len(l.Suspects) < e.Members().Len() {
				l.Suspects = append(l.Suspects, x)
			}
			l.Changes = append(l.Changes[:0], c)
		}
		e.Send(to, l)
	})
}

// newLure is a slow primary that sends a SUSPECT to one victim only. It breaks view changes in which one replica can be
// made to leave while no other follows: from then on every quorum needs the Byzantine replica (spec V1).
func newLure(e *Env) Sender {
	victim, slow := e.victim(), slowDrip(150*clock.Millisecond)(e)
	return func(to message.ReplicaID, m message.Message) {
		slow(to, m)
		if s, ok := m.(*message.Status); ok && to == victim && e.Leads() {
			e.Send(to, e.signed(&message.Suspect{Epoch: s.Epoch, View: s.Target}))
		}
	}
}

// newResign leaves each view that it leads after a few proposals. It breaks replicas that only leave a view by a timer
// (spec V1).
func newResign(e *Env) Sender {
	proposals := 0
	return alongWith(e, func(_ message.ReplicaID, p *message.Prepare) {
		if e.Members().Primary(p.View) != e.Self {
			return
		}
		proposals++
		if proposals%4 == 0 {
			vc := new(e.emptyReport(p.View + 1 + message.View(e.Draw("skip", 3))))
			e.each(func(id message.ReplicaID) {
				if e.Draw("tell", 3) > 0 {
					e.Send(id, vc)
				}
			})
		}
	})
}

// newWhisper sends its resignation from a view that it leads to one replica only, and goes on leading the others. It
// breaks view changes in which nobody follows a replica that left for a valid reason: from then on every quorum needs
// the Byzantine replica (spec V1).
func newWhisper(e *Env) Sender {
	told := make(map[message.View]bool)
	return alongWith(e, func(to message.ReplicaID, p *message.Prepare) {
		if e.Members().Primary(p.View) != e.Self || told[p.View] || e.Draw("whisper", 8) > 0 {
			return
		}
		putBounded(told, p.View, true)
		e.Send(to, new(e.emptyReport(p.View+1)))
	})
}

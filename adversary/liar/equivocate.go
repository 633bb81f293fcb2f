package liar

import "github.com/twothirds-bft/twothirds/pbft/message"

// equivocator keeps a second chain alongside that of the honest core. Each block of the core has a twin there, and some
// replicas see only twins.
type equivocator struct {
	seesTwins func(e *Env, to message.ReplicaID) bool                // whether a replica sees twins
	twin      func(e *Env, m *message.Body) (message.Header, []byte) // makes the twin of a block
	twins     map[message.Digest]twin                                // by the chain digest of the core's block
}

type twin struct {
	parent message.Digest
	header message.Header
	raw    []byte
}

func (t *twin) chain() message.Digest { return t.parent.Extend(t.header.Digest()) }

// repacked returns the header of m changed for another payload.
func repacked(m *message.Body, raw []byte) (message.Header, []byte) {
	h := m.Header
	h.SetPayload(raw)
	return h, raw
}

// doubled returns a copy of m's payload in which the first request is repeated, with its header.
func doubled(_ *Env, m *message.Body) (message.Header, []byte) {
	p, err := message.ParseBatch(m.Raw)
	if err != nil {
		return m.Header, m.Raw
	}
	return repacked(m, message.AppendBatch(nil, append(p.Requests[:len(p.Requests):len(p.Requests)], p.Requests[0])))
}

func everyone(*Env, message.ReplicaID) bool { return true }

// newEquivocate shows the upper half of the replicas blocks in which the first request is repeated. It breaks quorums
// of a simple majority (A13).
func newEquivocate(e *Env) Sender {
	return (&equivocator{seesTwins: (*Env).upper, twin: doubled}).sender(e)
}

// newBadPayload shows everyone blocks with an invalid payload under valid signatures. It breaks replicas that notice it
// only by a timer.
func newBadPayload(e *Env) Sender {
	q := &equivocator{seesTwins: everyone}
	q.twin = func(_ *Env, m *message.Body) (message.Header, []byte) {
		return repacked(m, append(m.Raw[:len(m.Raw):len(m.Raw)], 0))
	}
	return q.sender(e)
}

// newRepeats fills its blocks with requests of earlier blocks and repeats some. It breaks execution that relies on
// blocks without duplicates, and replicas that vote according to what they have executed (A67; CometBFT 5324).
func newRepeats(e *Env) Sender {
	var old []message.Request
	q := &equivocator{seesTwins: everyone}
	q.twin = func(_ *Env, m *message.Body) (message.Header, []byte) {
		p, err := message.ParseBatch(m.Raw)
		if err != nil {
			return m.Header, m.Raw
		}
		list := append(append(p.Requests[:len(p.Requests):len(p.Requests)], old...), p.Requests...)
		old = append(old, p.Requests...)
		old = old[max(0, len(old)-16):]
		return repacked(m, message.AppendBatch(nil, list))
	}
	return q.sender(e)
}

// newOddHeader puts one wrong number into each header: seq, view, epoch, size or a kind. It breaks replicas that check
// only digests, or use an index without comparing it (A24; advisories ASA-2024-011 and ASA-2025-002, -003 of CometBFT).
func newOddHeader(e *Env) Sender {
	q := &equivocator{seesTwins: everyone}
	q.twin = func(e *Env, m *message.Body) (message.Header, []byte) {
		h, by := m.Header, 1+e.Draw("by", 3)
		switch e.Draw("field", 6) {
		case 0:
			h.Seq += message.Seq(by)
		case 1:
			h.View += message.View(by)
		case 2:
			h.Epoch += message.Epoch(by)
		case 3:
			h.PayloadSize += uint32(by)
		case 4:
			h.PayloadKind += message.PayloadKind(by)
		case 5:
			h.PayloadHash += message.HashKind(by)
		}
		return h, m.Raw
	}
	return q.sender(e)
}

func (q *equivocator) sender(e *Env) Sender {
	q.twins = make(map[message.Digest]twin)
	return func(to message.ReplicaID, m message.Message) { q.send(e, to, m) }
}

func (q *equivocator) send(e *Env, to message.ReplicaID, m message.Message) {
	if !q.seesTwins(e, to) {
		e.Send(to, m)
		return
	}
	switch m := m.(type) {
	case *message.PrePrepare:
		return // the twin's header is sent with its body, which is not known yet
	case *message.Body:
		q.propose(e, to, m)
	case *message.Prepare:
		c := *m
		c.Chain = q.twinOf(m.Chain)
		e.Send(to, e.signed(&c))
	case *message.Commit:
		c := *m
		c.Chain = q.twinOf(m.Chain)
		e.Send(to, e.signed(&c))
	default:
		e.Send(to, m)
	}
}

// twinOf returns the twin's chain digest for one of the core's chain, or the same digest if there is no twin.
func (q *equivocator) twinOf(d message.Digest) message.Digest {
	if t, ok := q.twins[d]; ok {
		return t.chain()
	}
	return d
}

// propose sends the twin of a block, the same one to all replicas that see twins.
func (q *equivocator) propose(e *Env, to message.ReplicaID, m *message.Body) {
	at := m.Parent.Extend(m.Header.Digest())
	t, ok := q.twins[at]
	if !ok {
		t.parent = q.twinOf(m.Parent)
		t.header, t.raw = q.twin(e, m)
		putBounded(q.twins, at, t)
	}
	e.Send(to, &message.PrePrepare{Parent: t.parent, Header: t.header})
	e.Send(to, &message.Body{Parent: t.parent, Header: t.header, Raw: t.raw})
}

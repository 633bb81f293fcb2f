package liar

import (
	"encoding/binary"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// newBundles acts as a client with the replica's key. It sends bundles with false counts, with no operations, or with
// too many or too long ones, and it reuses request numbers for different operations. It breaks replicas that trust the
// count, executors that distribute results by it, and deduplication (A62).
func newBundles(e *Env) Sender {
	b := &bundler{e: e}
	e.OnReceive(func(_ message.ReplicaID, m message.Message) bool {
		b.findSession(m)
		return false
	})
	return func(to message.ReplicaID, m message.Message) {
		b.findSession(m)
		e.Send(to, m)
		if s, ok := m.(*message.Status); ok && b.sent <= 4*uint64(s.Decided)+16 {
			b.sent++
			e.Send(to, &message.Requests{List: []message.Request{b.nextRequest()}})
		}
	}
}

// bundler is a client that searches the blocks for its session.
type bundler struct {
	e       *Env
	session message.SessionID
	number  uint64
	last    message.Request
	sent    uint64
}

// findSession looks in proposed blocks for the request that opens the session. Such a block is likely, but not certain,
// to be decided.
func (b *bundler) findSession(m message.Message) {
	if b.session.Seq != 0 {
		return
	}
	switch m := m.(type) {
	case *message.Body:
		b.findIn(m.Header.Seq, m.Raw)
	case *message.Blocks:
		for i := range m.Blocks {
			b.findIn(m.Blocks[i].Header.Seq, m.Blocks[i].Raw)
		}
	}
}

func (b *bundler) findIn(seq message.Seq, raw []byte) {
	p, err := message.ParseBatch(raw)
	if err != nil {
		return
	}
	for i := range p.Requests {
		if r := &p.Requests[i]; r.Type == message.RequestOpen && r.Client == b.e.Key.Public() {
			b.session = message.SessionID{Seq: seq, Pos: uint32(i)}
			return
		}
	}
}

// nextRequest returns the request that opens the session until a block contains it, then valid and invalid bundles.
func (b *bundler) nextRequest() message.Request {
	e := b.e
	r := message.Request{Client: e.Key.Public(), Type: message.RequestOpen, Number: 1}
	if b.session.Seq != 0 {
		if b.number == 0 || e.Draw("again", 3) > 0 {
			b.number++
		} else if e.Draw("same", 2) == 0 {
			return b.last
		}
		r.Type, r.Session, r.Number = message.RequestBundle, b.session, b.number
		r.Op = b.operations()
		if e.Draw("single", 4) == 0 {
			r.Type, r.Op = message.RequestOperation, r.Op[:1+e.Draw("short", 3)]
		}
	}
	if e.Door.SignRequest(e.Key, &r) == nil {
		b.last = r
	}
	return r
}

// operations draws the payload of a bundle.
func (b *bundler) operations() []byte {
	e, n := b.e, 1+b.e.Draw("bundle", 8)
	ops := make([][]byte, n)
	for i := range ops {
		ops[i] = make([]byte, e.Draw("op", 12))
	}
	switch e.Draw("odd", 8) {
	case 0: // a wrong count
		op := message.AppendBundle(nil, ops)
		binary.BigEndian.PutUint32(op, uint32(e.Draw("count", 2*n+1)))
		return op
	case 1: // a length beyond the end
		op := message.AppendBundle(nil, ops)
		binary.BigEndian.PutUint32(op[4:], uint32(e.anyNumber(uint64(len(op)))))
		return op
	case 2: // too many operations
		return message.AppendBundle(nil, make([][]byte, message.BundleMax+1+e.Draw("many", 8)))
	case 3: // too many bytes
		ops[0] = make([]byte, e.Door.Limits().OpBytes-message.BundleSize(ops)+len(ops[0])+1)
	case 4: // the largest valid number
		ops = make([][]byte, message.BundleMax)
	}
	return message.AppendBundle(nil, ops)
}

// newFalseParts answers requests for several operations before others do, and replaces its core's answers. It sends
// parts that no correct replica sends: with false results, for other operations, for none or for too many. It breaks
// clients that join parts before enough replicas agree on them, or that trust their numbers (A73).
func newFalseParts(e *Env) Sender {
	cluster := e.Door.Cluster()
	e.onRequests(func(from message.ReplicaID, r *message.Requests) {
		for i := range r.List {
			q := &r.List[i]
			if q.Type != message.RequestBundle {
				continue
			}
			e.Send(from, &message.Reply{
				Replica: e.Self, Request: q.Digest(cluster), Seq: 1 + message.Seq(e.Draw("seq", uint64(e.core.Tip)+4)),
				Session: q.Session, Number: q.Number, Result: falsePart(e, message.AppendParts(nil, make([][]byte, q.Count()))),
			})
		}
	})
	return func(to message.ReplicaID, m message.Message) {
		switch r := m.(type) {
		case *message.Reply:
			c := *r
			c.Result = falsePart(e, c.Result)
			m = &c
		case *message.Replies:
			c := &message.Replies{}
			for _, x := range r.List {
				x.Result = falsePart(e, x.Result)
				c.List = append(c.List, x)
			}
			m = c
		}
		e.Send(to, m)
	}
}

// falsePart returns a changed copy of a part of a result.
func falsePart(e *Env, part []byte) []byte {
	const head = 8 // the first operation and the number of operations
	b := append([]byte(nil), part...)
	if len(b) < head {
		return append(b, "false"...)
	}
	from, n := binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
	switch e.Draw("part", 6) {
	case 0: // for other operations
		binary.BigEndian.PutUint32(b, from+1+uint32(e.Draw("from", 4)))
	case 1: // a wrong count
		binary.BigEndian.PutUint32(b[4:], uint32(e.Draw("results", uint64(n)+4)))
	case 2: // for no operation
		return b[:head-e.Draw("short", 2)*4]
	case 3: // a huge number
		binary.BigEndian.PutUint32(b[4*e.Draw("which", 2):], uint32(e.anyNumber(uint64(n))))
	case 4: // one byte too few
		return b[:len(b)-1]
	case 5: // a wrong result
		b[len(b)-1] ^= 1
	}
	return b
}

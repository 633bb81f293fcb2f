package faulty

import (
	"bytes"
	"math"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// FloodOp begins each operation of a flood. The benchmark's applications do not count such operations.
const FloodOp = "an operation of a flood, which the benchmark does not count"

// IsFlood reports whether an operation belongs to a flood.
func IsFlood(op []byte) bool { return bytes.HasPrefix(op, []byte(FloodOp)) }

// ColludingOp returns the operation that colluding clients send after they have sent so many others.
func (m *Member) ColludingOp(sent int) []byte {
	if m.Large > 0 && sent%m.Large == 0 {
		return floodOp(sizeMax)
	}
	return floodOp(m.Size)
}

func floodOp(size int) []byte {
	return append([]byte(FloodOp), make([]byte, max(size-len(FloodOp), 0))...)
}

// floodRequest returns the type and the contents of a flood's requests. A bundle is cut to the size of one operation.
func (m *Member) floodRequest() (message.RequestType, []byte) {
	op := floodOp(m.Size)
	if m.Bundle == 0 {
		return message.RequestOperation, op
	}
	bundle := message.AppendBundle(nil, slices.Repeat([][]byte{op}, min(m.Bundle, sizeMax/len(op))))
	if m.FloodReads {
		return message.RequestQuery, bundle
	}
	return message.RequestBundle, bundle
}

const (
	inventedKeys     = 64  // of each faulty member
	floodOutstanding = 256 // operations in each session
	framesMax        = 25  // per second; a higher rate puts several requests into a frame
	frameBytesMax    = 1 << 20
)

// sender is a key under which the member makes up requests.
type sender struct {
	key     message.Signer
	session message.SessionID // zero while it is unknown, or if the flood only opens sessions
	nonce   uint64
	number  uint64
}

// flood makes up the requests of one faulty replica.
type flood struct {
	member  *Member
	env     *liar.Env
	host    Host
	kind    message.RequestType
	op      []byte
	wasted  uint64 // frames of waste so far
	senders map[message.PublicKey]*sender
}

func (m *Member) floods(e *liar.Env, h Host) liar.Sender {
	f := &flood{member: m, env: e, host: h, senders: make(map[message.PublicKey]*sender)}
	f.kind, f.op = m.floodRequest()
	f.waste()
	first := int(e.Self) * (inventedKeys + 1)
	if m.Filler > 0 {
		f.fill(&sender{key: h.Invent(first + inventedKeys)})
	}
	if m.Complain {
		f.complain()
	}
	if m.Own > 0 {
		f.broadcast(m.Own, 1, func(int) message.Signer { return e.Key })
	}
	if m.Invented > 0 {
		f.broadcast(m.Invented, inventedKeys, func(i int) message.Signer { return h.Invent(first + i) })
	}
	e.OnReceive(func(_ message.ReplicaID, msg message.Message) bool {
		f.learnSessions(msg)
		blocks, ok := msg.(*message.Blocks)
		return ok && m.Pulls && blocks.From == e.Root() && e.Core().Decided > e.Root().Seq // its engine has not asked
	})
	return func(to message.ReplicaID, msg message.Message) {
		f.learnSessions(msg)
		e.Send(to, msg)
	}
}

// fill lets the engine decide something in each timeout, although it may get no request of a client (spec T1).
func (f *flood) fill(s *sender) {
	e := f.env
	f.repeat(f.member.Filler, func(count int) {
		if !e.Leads() {
			return
		}
		m := &message.Requests{Overdue: true}
		for range count {
			m.List = append(m.List, f.request(s))
		}
		f.host.Feed(e.Members().Primary(e.Core().Entered+1), m)
	})
}

// broadcast sends all other members requests, under each of some keys in turn.
func (f *flood) broadcast(rate, keys int, key func(i int) message.Signer) {
	senders := make([]*sender, keys)
	for i := range senders {
		senders[i] = &sender{key: key(i)}
		f.senders[senders[i].key.Public()] = senders[i]
	}
	next := 0
	f.repeat(rate, func(count int) {
		if !f.due() {
			return
		}
		m := &message.Requests{Overdue: f.member.FloodOverdue}
		for range count {
			m.List = append(m.List, f.request(senders[next]))
			next = (next + 1) % keys
		}
		f.env.Broadcast(m)
	})
}

// due reports whether the member floods in the present view.
func (f *flood) due() bool {
	m := f.member
	view := f.env.Core().Entered
	always := !m.FloodLeading && !m.FloodBefore
	return always || m.FloodLeading && m.leads(f.env, view) || m.FloodBefore && m.leads(f.env, view+1)
}

// complaintRate is the number of complaints per second.
const complaintRate = 5

// complain shortens the terms of correct primaries. Its overdue request names no session, so nothing is ordered (spec T13).
func (f *flood) complain() {
	e := f.env
	q := message.Request{Client: e.Key.Public(), Session: message.SessionID{Seq: 1, Pos: math.MaxUint32}, Number: 1, Awaited: 1}
	_ = e.Door.SignRequest(e.Key, &q) // signing with an in-memory key cannot fail
	m := &message.Requests{List: []message.Request{q}, Overdue: true}
	f.repeat(complaintRate, func(int) {
		if !f.member.leads(e, e.Core().Entered) {
			e.Broadcast(m)
		}
	})
}

// repeat calls send for each frame that a rate of requests needs, until the fault ends.
func (f *flood) repeat(rate int, send func(count int)) {
	count := min((rate+framesMax-1)/framesMax, frameBytesMax/len(f.op))
	period := time.Second * time.Duration(count) / time.Duration(rate)
	var tick func()
	tick = func() {
		if !f.host.Over() {
			f.env.After(period, tick)
			send(count)
		}
	}
	f.env.After(period, tick)
}

// request returns a sender's next operation, or an opening if it has no session.
func (f *flood) request(s *sender) message.Request {
	var q message.Request
	if s.session.Seq == 0 {
		s.nonce++
		q = message.Request{Type: message.RequestOpen, Number: s.nonce}
	} else {
		s.number++
		q = message.Request{Type: f.kind, Session: s.session, Number: s.number, Awaited: s.number - min(s.number-1, floodOutstanding), Op: f.op}
	}
	q.Client = s.key.Public()
	_ = f.env.Door.SignRequest(s.key, &q) // signing with an in-memory key cannot fail
	return q
}

// learnSessions notes the sessions that a proposed block opens. If the block was dispersed, the sender tries again.
func (f *flood) learnSessions(msg message.Message) {
	body, ok := msg.(*message.Body)
	if !ok || f.member.Size+f.member.Bundle == 0 {
		return
	}
	p, err := message.ParseBatch(body.Raw)
	if err != nil {
		return
	}
	for i := range p.Requests {
		q := &p.Requests[i]
		if s := f.senders[q.Client]; s != nil && q.Type == message.RequestOpen && q.Number == s.nonce {
			s.session = message.SessionID{Seq: body.Header.Seq, Pos: uint32(i)}
		}
	}
}

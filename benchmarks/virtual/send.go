package virtual

import (
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// packet is a message in flight. The simulation verifies it once and charges that cost to every receiver. A message
// with client signatures is verified for each receiver, because each has its own cache of verified signatures.
type packet struct {
	from   *replica
	msg    message.Message
	bytes  int
	yields bool // it is a copy (see core.Outgoing)

	done   bool // it has been verified
	v      message.Verified
	err    error
	checks uint64 // signatures verified
	cost   time.Duration
}

func (r *replica) verify(p *packet) {
	door := r.w.door
	if r.w.cfg.Signed && p.msg.Kind().Bulk() && p.msg.Kind() != message.KindPiece {
		door, p.done = r.door, false
	}
	if p.done {
		return
	}
	r.w.meter.begin()
	p.v, p.err = door.Verify(p.from.id, p.msg)
	p.checks, p.cost = r.w.meter.end()
	p.done = true
}

// frameBytes is the framing overhead of a message.
const frameBytes = 8

// measure returns the bytes of a message on the wire.
func (w *world) measure(m message.Message) int {
	b, err := wire.Append(w.scratch[:0], m)
	if err != nil {
		panic(err) // a correct replica's message always encodes
	}
	w.scratch = b
	return len(b) + frameBytes
}

// receivers calls to for each replica that a message goes to.
func (r *replica) receivers(o *core.Outgoing, to func(*replica)) {
	for _, x := range r.w.replicas {
		if x != r && (o.All || x.id == o.To) {
			to(x)
		}
	}
}

// sending returns the CPU time of sending messages: a cost per byte and per frame, and one write per receiver.
func (r *replica) sending(list []core.Outgoing) (cost time.Duration) {
	c := r.w.costs()
	written := 0
	for i := range list {
		n := 0
		r.receivers(&list[i], func(*replica) { n++ })
		bytes := r.w.measure(list[i].Msg)
		if list[i].Disperse {
			cost += coding(n+1, bytes)
			bytes /= dispersal.CodeOf(r.w.door.Members(), r.filter.View).Needed
			cost += perByte(c.Hash, n*bytes)
		}
		cost += time.Duration(n) * (c.Frame + perByte(c.Wire, bytes))
		written = max(written, n)
	}
	return cost + time.Duration(written)*c.Wake
}

// send transmits messages. Except for copies, messages of one traffic class reach a replica in the order sent.
func (r *replica) send(list []core.Outgoing) {
	for i := range list {
		o := &list[i]
		if o.Disperse {
			r.disperse(o.Msg.(*message.Body))
			continue
		}
		p := r.pack(o.Msg)
		p.yields = o.Copy
		r.receivers(o, func(to *replica) { r.transmit(to, p) })
	}
}

func (r *replica) pack(m message.Message) *packet {
	return &packet{from: r, msg: m, bytes: r.w.measure(m)}
}

// transmit sends a packet of the engine.
func (r *replica) transmit(to *replica, p *packet) {
	if r.member != nil {
		r.member.transmit(to, p)
		return
	}
	r.enqueue(to, p)
}

// enqueue queues a packet in its traffic class.
func (r *replica) enqueue(to *replica, p *packet) {
	if r.tamper != nil {
		p = r.tamper(to, p)
	}
	if p == nil || to.node == nil || r.loses() {
		return
	}
	r.frames++
	c := r.connections[to.at]
	x := frame{p.bytes, p.msg.Kind(), func() { c.reader.put(frame{arrived: func() { to.hear(p) }}) }}
	switch {
	case p.yields:
		c.out.putCopy(x)
	case x.kind == message.KindPiece, x.kind == message.KindBody:
		c.out.add(&c.out.urgent, x)
	case x.kind.Bulk():
		c.out.put(x)
	default:
		c.sendControl(x)
	}
}

// lossPercent is the percentage of frames that a lossy link drops.
const lossPercent = 1

// loses decides whether to drop an outgoing frame.
func (r *replica) loses() bool {
	if r.failing == benchmarks.Loss && r.w.rng.IntN(100) >= lossPercent {
		return false
	}
	return r.fails(benchmarks.Isolation) || r.fails(benchmarks.Muteness) || r.fails(benchmarks.Loss)
}

package virtual

import (
	"time"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// member hosts a faulty.Member in a simulated replica. Its misbehaviour takes no processor time.
type member struct {
	r      *replica
	brain  *liar.Brain
	sender liar.Sender
	intake faulty.Intake
	last   *packet // a broadcast shares it, so that it is encoded and verified once
}

// firstInvented is the index of the first invented key. Those of replicas and clients are lower.
const firstInvented = 1 << 20

// FaultyMembers tells package benchmarks which members to make faulty.
func (s system) FaultyMembers() string { return s.w.cfg.Faulty }

// corrupt makes the replica one of the faulty members, until it is healed.
func (r *replica) corrupt() {
	w := r.w
	m := &member{r: r, brain: liar.NewBrain(), intake: faulty.Intake{Member: &w.faulty}}
	behaviour := w.faulty.Behaviour(faulty.Host{
		Invent: func(i int) message.Signer { return w.ring.Signer(firstInvented + i) },
		Feed:   m.feed,
		Over:   func() bool { return r.member != m },
		Intake: &m.intake,
	})
	m.sender = m.brain.Corrupt(&liar.Env{
		Self: r.id, Door: w.door, Key: r.signer, Send: m.send, After: w.after,
		Now:  func() clock.Instant { return w.now },
		Draw: func(_ string, n uint64) uint64 { return w.rng.Uint64N(n) },
	}, &behaviour)
	r.member = m
}

// transmit gives the behaviour a packet of the engine.
func (m *member) transmit(to *replica, p *packet) {
	m.last = p
	m.sender(to.id, p.msg)
}

// send sends a message for the behaviour.
func (m *member) send(to message.ReplicaID, msg message.Message) {
	if m.last == nil || m.last.msg != msg {
		m.last = m.r.pack(msg)
	}
	if faulty.InFlood(msg) {
		c := m.r.connections[to]
		queue := &c.out.first
		if msg.Kind() == message.KindBody {
			queue = &c.out.urgent
		}
		if queue.bytes > queueBytesMax || len(c.handler.jobs) > unreadMax {
			return
		}
		m.r.w.flooded += int64(m.last.bytes)
	}
	m.r.enqueue(m.r.w.replicas[to], m.last)
}

// queueBytesMax stands for the transport's limit, beyond which a flood would be dropped at its sender.
const queueBytesMax = 4 << 20

// unreadMax stands for the same limit while the receiver pauses the link. It counts frames.
const unreadMax = 128

func (m *member) feed(from message.ReplicaID, q *message.Requests) {
	m.r.receive(m.r.w.replicas[from].pack(q))
}

// hear decides whether and when the engine gets a packet from another replica.
func (m *member) hear(p *packet) {
	switch msg := p.msg.(type) {
	case *message.Requests:
		m.take(msg, false, func(q *message.Requests) { m.feed(p.from.id, q) })
		return
	case *message.Blocks:
		m.r.w.pulled += int64(p.bytes)
	}
	if m.brain.Receive(m.r.id, p.from.id, p.msg) {
		m.r.receive(p)
	}
}

// take delivers the requests that are not omitted, each after its delay.
func (m *member) take(q *message.Requests, direct bool, deliver func(*message.Requests)) {
	for _, p := range m.intake.Split(q, direct) {
		if p.Delay == 0 {
			deliver(p.Requests)
		} else {
			m.r.w.after(p.Delay, func() { deliver(p.Requests) })
		}
	}
}

// replyDelay returns the faulty member's delay of replies, which do not pass the behaviour here.
func (r *replica) replyDelay() time.Duration {
	if r.member == nil {
		return 0
	}
	return r.w.faulty.Replies
}

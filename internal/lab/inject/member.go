package inject

import (
	"crypto/rand"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// member hosts a faulty.Member in a real replica.
type member struct {
	face *face

	mu     sync.Mutex
	intake faulty.Intake
}

// actAs returns the corruption that makes the replica a faulty member with these parameters.
func (r *Replica) actAs(m *faulty.Member) corruption {
	return func(f *face, door *message.Door) *lie {
		h := &member{face: f, intake: faulty.Intake{Member: m}}
		members := door.Members()
		feed := func(from message.ReplicaID, q *message.Requests) {
			go h.deliver(members.At(members.Index(from)).Key, q)
		}
		l := r.behave(func(l *lie) liar.Behaviour {
			return m.Behaviour(faulty.Host{Invent: inventKey, Feed: feed, Over: l.over.Load, Intake: &h.intake})
		})(f, door)
		others := l.handler
		l.handler = func(from transport.Peer, data []byte) {
			if len(data) > 0 && message.Kind(data[0]) == message.KindRequests {
				h.hearRequests(from, data)
			} else {
				others(from, data)
			}
		}
		return l
	}
}

// oneAtATime keeps the contract of a transport.Handler although timers deliver some of a peer's frames.
func oneAtATime(h transport.Handler) transport.Handler {
	var locks sync.Map
	return func(from transport.Peer, data []byte) {
		lock, _ := locks.LoadOrStore(from, new(sync.Mutex))
		lock.(*sync.Mutex).Lock()
		defer lock.(*sync.Mutex).Unlock()
		h(from, data)
	}
}

func inventKey(int) message.Signer {
	key, err := crypto.Generate(rand.Reader)
	if err != nil {
		panic(err) // rand.Reader does not fail
	}
	return key
}

func (h *member) hearRequests(from transport.Peer, data []byte) {
	m, err := wire.Decode(data)
	if err != nil {
		return
	}
	h.mu.Lock()
	parts := h.intake.Split(m.(*message.Requests), h.face.line(from) == nil)
	h.mu.Unlock()
	for _, p := range parts {
		if p.Delay == 0 {
			h.deliver(from, p.Requests)
		} else {
			time.AfterFunc(p.Delay, func() { h.deliver(from, p.Requests) })
		}
	}
}

func (h *member) deliver(from transport.Peer, m *message.Requests) {
	frame, err := wire.Append(nil, m)
	if err == nil {
		h.face.engine(from, frame)
	}
}

// Package host runs the Byzantine behaviours of package liar in real processes, between a correct engine and its
// transport. Each process has its own liar.Brain, which sees only what the replica sees.
package host

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// Liar makes a replica Byzantine by intercepting the messages between its engine and its transport. It is safe for
// concurrent use.
type Liar struct {
	behaviour *liar.Behaviour
	key       message.Signer
	self      message.ReplicaID

	mu     sync.Mutex    // held while the behaviour runs
	door   *message.Door // of the newest epoch that the Liar knows
	brain  *liar.Brain
	rng    *rand.Rand
	sender liar.Sender
	links  transport.Endpoint // nil until Wrap
	ids    map[transport.Peer]message.ReplicaID
	peers  map[message.ReplicaID]transport.Peer
}

// Behaviours see clients as ids starting at firstClient. Once there are clientsMax clients, the messages of any new
// ones bypass the behaviour.
const (
	firstClient message.ReplicaID = 1 << 31
	clientsMax                    = 1024
)

// New returns a Liar that applies behaviour b to replica self. door is the replica's message validator and key is its
// signing key. seed determines the random choices. The Liar follows changes of members, and the behaviour begins anew
// in each epoch in which self is a member.
func New(b *liar.Behaviour, door *message.Door, key message.Signer, self message.ReplicaID, seed uint64) *Liar {
	l := &Liar{
		behaviour: b, key: key, self: self, rng: rand.New(rand.NewPCG(seed, uint64(self))),
		ids: make(map[transport.Peer]message.ReplicaID), peers: make(map[message.ReplicaID]transport.Peer),
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin(door)
	return l
}

// begin starts the behaviour in the validator's epoch, and ends its timers of earlier ones.
func (l *Liar) begin(door *message.Door) {
	l.door, l.brain, l.sender = door, liar.NewBrain(), l.send
	for _, m := range door.Members().List() {
		l.ids[m.Key], l.peers[m.ID] = m.ID, m.Key
	}
	if door.Members().Index(l.self) < 0 {
		return
	}
	l.sender = l.brain.Corrupt(&liar.Env{
		Self: l.self, Door: door, Key: l.key, Send: l.send, Now: clock.System().Now,
		After: func(d clock.Duration, f func()) {
			time.AfterFunc(d, func() {
				l.mu.Lock()
				defer l.mu.Unlock()
				if l.door == door {
					f()
				}
			})
		},
		ClientKey: func(id message.ReplicaID) message.PublicKey { return l.peers[id] },
		Draw:      func(_ string, n uint64) uint64 { return l.rng.Uint64N(n) },
	}, l.behaviour)
}

// follow learns of epochs from a message to or from a peer, and asks that peer for missing certificates (spec G11).
func (l *Liar) follow(peer message.ReplicaID, m message.Message) {
	status, ok := m.(*message.EpochStatus)
	if !ok {
		return
	}
	door, ask, _ := l.door.Follow(status) // the engine judges an invalid certificate
	if door != l.door {
		l.begin(door)
	}
	if ask != nil {
		l.send(peer, ask)
	}
}

// Handler wraps the engine's handler. The behaviour sees all incoming messages first, and may hide them from the
// engine.
func (l *Liar) Handler(h transport.Handler) transport.Handler {
	return func(from transport.Peer, data []byte) {
		if l.receive(from, data) {
			h(from, data)
		}
	}
}

func (l *Liar) receive(from transport.Peer, data []byte) bool {
	m, err := wire.Decode(append([]byte(nil), data...))
	if err != nil {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	id, ok := l.number(from)
	l.follow(id, m)
	return !ok || l.brain.Receive(l.self, id, m)
}

// number returns the id of a peer. It assigns a new one to an unknown client.
func (l *Liar) number(p transport.Peer) (message.ReplicaID, bool) {
	id, ok := l.ids[p]
	if !ok && len(l.ids) < l.door.Members().Len()+clientsMax {
		id, ok = firstClient+message.ReplicaID(len(l.ids)), true
		l.ids[p], l.peers[id] = id, p
	}
	return id, ok
}

// Wrap returns the endpoint for the engine to use. Messages that the engine sends go through the behaviour, which sends
// its own messages to e.
func (l *Liar) Wrap(e transport.Endpoint) transport.Endpoint {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.links = e
	wrapped := &endpoint{Endpoint: e, liar: l}
	if c, ok := e.(changeable); ok {
		return struct {
			*endpoint
			changeable
		}{wrapped, c}
	}
	return wrapped
}

// changeable is an endpoint whose members can change.
type changeable interface {
	SetMembers(map[transport.Peer]string) error
}

type endpoint struct {
	transport.Endpoint
	liar *Liar
}

// Send implements transport.Endpoint.
func (e *endpoint) Send(to transport.Peer, f transport.Frame) bool {
	m, err := wire.Decode(f.Data)
	if err != nil {
		return e.Endpoint.Send(to, f)
	}
	l := e.liar
	l.mu.Lock()
	defer l.mu.Unlock()
	id, ok := l.number(to)
	if !ok {
		return e.Endpoint.Send(to, f)
	}
	l.follow(id, m)
	l.sender(id, m)
	return true
}

// send sends a message for the behaviour. It bypasses the engine's send slots, in which a newer vote would replace a
// conflicting one that must also arrive.
func (l *Liar) send(to message.ReplicaID, m message.Message) {
	peer, ok := l.peers[to]
	frame, err := wire.Append(nil, m)
	if !ok || err != nil || l.links == nil {
		return
	}
	class := transport.Control
	if m.Kind().Bulk() {
		class = transport.Bulk
	}
	l.links.Send(peer, transport.Frame{Class: class, Urgent: m.Kind() == message.KindPiece, Data: frame})
}

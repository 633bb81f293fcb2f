package inject

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// A client flood has FloodConnections keys at a time, spread over the replicas. Each key opens a session, keeps
// floodOutstanding requests in flight, and is replaced after floodKeyLife.
const (
	FloodConnections = 32
	floodOutstanding = 64
	floodKeyLife     = 500 * time.Millisecond
)

// ClientFlood is the failure benchmarks.ClientFlood, which comes from outside the replicas.
type ClientFlood struct {
	Genesis message.Genesis
	Members map[transport.Peer]string // the addresses of the replicas
	Primary transport.Peer            // gets all requests if they are unsigned, because backups cannot forward those
	// Connect makes the endpoint of one client. The default uses TLS.
	Connect func(*crypto.PrivateKey, transport.Config) (transport.Endpoint, error)

	effects atomic.Uint64
}

// Effects returns how many frames of requests the flood has sent.
func (s *ClientFlood) Effects() uint64 { return s.effects.Load() }

// Start starts the flood in this process. It returns a function that ends the flood and waits for that.
func (s *ClientFlood) Start() (stop func(), err error) {
	door, err := newDoor(&s.Genesis, nil)
	if err != nil {
		return nil, err
	}
	targets := slices.Collect(maps.Keys(s.Members))
	if s.Genesis.Unsigned {
		targets = []transport.Peer{s.Primary}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for i := range FloodConnections {
		wg.Go(func() {
			for ctx.Err() == nil {
				life, cancel := context.WithTimeout(ctx, floodKeyLife)
				s.useNewKey(life, door, targets[i%len(targets)])
				<-life.Done()
				cancel()
			}
		})
	}
	return func() { cancel(); wg.Wait() }, nil
}

// useNewKey runs one client of the flood against one replica. It gives up on any error, because replicas are free to
// refuse it. It does not use package client, which would bundle operations and back off.
func (s *ClientFlood) useNewKey(ctx context.Context, door *message.Door, to transport.Peer) {
	key, err := crypto.Generate(rand.Reader)
	if err != nil {
		return
	}
	replies := make(chan []message.Reply, floodOutstanding)
	cfg := transport.Config{
		Members: map[transport.Peer]string{to: s.Members[to]},
		OnUp:    func(transport.Peer) { offer(replies, nil) },
		Handler: func(_ transport.Peer, frame []byte) {
			m, _ := wire.Decode(frame)
			if m, ok := m.(*message.Replies); ok {
				offer(replies, m.List)
			}
		},
	}
	link, err := s.connect(key, cfg)
	if err != nil {
		return
	}
	defer link.Close()
	session := floodSession{key: key}
	for {
		select {
		case <-ctx.Done():
			return
		case list := <-replies:
			if sendRequests(link, to, session.after(door, list)) {
				s.effects.Add(1)
			}
		}
	}
}

func (s *ClientFlood) connect(key *crypto.PrivateKey, cfg transport.Config) (transport.Endpoint, error) {
	if s.Connect != nil {
		return s.Connect(key, cfg)
	}
	return tcp.New(tcp.Config{Config: cfg, Key: key.TLSKey()})
}

// offer passes replies on without blocking the link.
func offer(to chan<- []message.Reply, list []message.Reply) {
	select {
	case to <- list:
	default:
	}
}

// after returns what a flood client sends after receiving these replies: a session opening at first, a full window once
// the session is open, and then one operation for each reply.
func (s *floodSession) after(door *message.Door, replies []message.Reply) (list []message.Request) {
	count := len(replies)
	switch {
	case count == 0:
		return []message.Request{floodOpening(door, s.key)}
	case s.id.Seq == 0:
		if s.id = replies[0].Session; s.id.Seq == 0 {
			return nil
		}
		count = floodOutstanding
	}
	for range count {
		s.number++
		list = append(list, s.operation(door))
	}
	return list
}

package pbft_test

import (
	"slices"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// recorder listens to what replicas send.
type recorder struct {
	mu   sync.Mutex
	sent []sentMessage
	// hear, if set, is called for each frame, in order, before it leaves; false keeps it from leaving.
	hear func(sentMessage) bool
}

type sentMessage struct {
	from message.ReplicaID
	to   transport.Peer
	msg  message.Message
}

func newRecorder() *recorder { return &recorder{} }

// on returns a tune that records the given replicas.
func (p *recorder) on(ids ...message.ReplicaID) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		if !slices.Contains(ids, cfg.Self) {
			return
		}
		connect, self := cfg.Connect, cfg.Self
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			e, err := connect(h, up)
			return &recorded{e, p, self}, err
		}
	}
}

func (p *recorder) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sent)
}

func (p *recorder) take(l sentMessage) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hear != nil && !p.hear(l) {
		return false
	}
	p.sent = append(p.sent, l)
	return true
}

// slow returns a tune that holds up what replicas send for as long as delay says, in a queue that is lost when the
// endpoint closes, as those of a network are.
func slow(delay func(from message.ReplicaID, to transport.Peer, f transport.Frame) time.Duration) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		connect, self := cfg.Connect, cfg.Self
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			e, err := connect(h, up)
			return &slowed{Endpoint: e, delay: func(to transport.Peer, f transport.Frame) time.Duration { return delay(self, to, f) }}, err
		}
	}
}

type slowed struct {
	transport.Endpoint
	delay func(transport.Peer, transport.Frame) time.Duration

	mu     sync.Mutex
	queue  []delayedFrame
	closed bool
}

type delayedFrame struct {
	to    transport.Peer
	frame transport.Frame
	delay time.Duration
}

func (e *slowed) Send(to transport.Peer, f transport.Frame) bool {
	d := e.delay(to, f)
	if d == 0 {
		return e.Endpoint.Send(to, f)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.queue = append(e.queue, delayedFrame{to, f, d})
	time.AfterFunc(d, func() { e.sendOldest(d) })
	return true
}

// sendOldest sends the oldest frame with the given delay. Timers of one instant fire in any order, but a transport
// keeps the order of frames.
func (e *slowed) sendOldest(delay time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	k := slices.IndexFunc(e.queue, func(q delayedFrame) bool { return q.delay == delay })
	if !e.closed {
		e.Endpoint.Send(e.queue[k].to, e.queue[k].frame)
	}
	e.queue = slices.Delete(e.queue, k, k+1)
}

func (e *slowed) Links() []transport.Link {
	e.mu.Lock()
	defer e.mu.Unlock()
	links := e.Endpoint.Links()
	for i := range links {
		links[i].QueuedFrames += len(e.queue)
	}
	return links
}

func (e *slowed) Close() error {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	return e.Endpoint.Close()
}

type recorded struct {
	transport.Endpoint
	recorder *recorder
	self     message.ReplicaID
}

func (e *recorded) Send(to transport.Peer, f transport.Frame) bool {
	m, err := wire.Decode(slices.Clone(f.Data))
	if err != nil {
		panic(err) // a replica sends what others can read
	}
	if !e.recorder.take(sentMessage{e.self, to, m}) {
		return false
	}
	return e.Endpoint.Send(to, f)
}

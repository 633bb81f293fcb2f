package inject

import (
	"cmp"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/forward"
	"github.com/twothirds-bft/twothirds/transport"
)

// Delay returns how long a frame of this size takes to or from a member.
type Delay func(member transport.Peer, bytes int) time.Duration

// weather describes the network conditions between a replica and the other members.
type weather struct {
	mute, deaf bool
	loss       float64 // probability that a frame is lost
	delay      Delay   // applied to outgoing frames; may be nil
	far        bool    // the delay is a fault
}

// links applies network conditions between a replica and its endpoint. Client traffic is not affected.
//
// A lost frame is not retransmitted, as TCP would do on a real link. The figures therefore measure the protocol's own
// retransmissions and assume nothing about TCP's timers.
type links struct {
	transport.Endpoint
	now     atomic.Pointer[weather] // nil if frames pass unchanged
	lines   atomic.Pointer[map[transport.Peer]*line]
	effects *atomic.Uint64 // counts the frames that a fault has affected
}

func newLinks(members map[transport.Peer]string, effects *atomic.Uint64) *links {
	l := &links{effects: effects}
	l.lines.Store(new(map[transport.Peer]*line))
	l.follow(members)
	return l
}

// follow gives each member a line, and keeps the frames in flight.
func (l *links) follow(members map[transport.Peer]string) {
	lines := make(map[transport.Peer]*line, len(members))
	for p := range members {
		lines[p] = cmp.Or(l.line(p), &line{})
	}
	l.lines.Store(&lines)
}

// line returns the line to a member, or nil for a client.
func (l *links) line(p transport.Peer) *line { return (*l.lines.Load())[p] }

// handler wraps the engine's handler to drop incoming frames during a partition.
func (l *links) handler(h transport.Handler) transport.Handler {
	return func(from transport.Peer, data []byte) {
		if w := l.now.Load(); w != nil && w.deaf && l.line(from) != nil {
			l.effects.Add(1)
			return
		}
		h(from, data)
	}
}

// Send implements transport.Endpoint.
func (l *links) Send(to transport.Peer, f transport.Frame) bool {
	line, w := l.line(to), l.now.Load()
	if line == nil {
		return l.Endpoint.Send(to, f)
	}
	delay := time.Duration(0)
	if w != nil {
		if w.mute || w.loss > 0 && rand.Float64() < w.loss { //nolint:gosec // not security-sensitive
			l.effects.Add(1)
			return true
		}
		if w.delay != nil {
			delay = w.delay(to, len(f.Data))
		}
		if w.far {
			l.effects.Add(1)
		}
	}
	return line.send(f, delay, func(f transport.Frame) bool { return l.Endpoint.Send(to, f) })
}

// SetMembers extends the conditions to new members. forward.Endpoint offers it only if the transport has it.
func (l *links) SetMembers(members map[transport.Peer]string) error {
	l.follow(members)
	return l.Endpoint.(forward.MemberSetter).SetMembers(members)
}

// line holds the frames in flight to one member, in the order sent.
type line struct {
	busy atomic.Bool // frames are waiting, or one of them is being sent

	mu     sync.Mutex
	frames []late
	bytes  int
}

type late struct {
	transport.Frame
	due time.Time
}

// lineBytesMax limits the bytes in flight to one member. Further frames are dropped.
const lineBytesMax = 64 << 20

func (l *line) send(f transport.Frame, delay time.Duration, send func(transport.Frame) bool) bool {
	if delay == 0 && !l.busy.Load() {
		return send(f)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes+len(f.Data) > lineBytesMax {
		return false
	}
	l.bytes += len(f.Data)
	l.frames = append(l.frames, late{f, time.Now().Add(delay)})
	if l.busy.CompareAndSwap(false, true) {
		go l.deliver(send)
	}
	return true
}

// deliver sends each frame when it is due, until the queue is empty.
func (l *line) deliver(send func(transport.Frame) bool) {
	for {
		f, ok := l.next()
		if !ok {
			return
		}
		time.Sleep(time.Until(f.due))
		send(f.Frame)
	}
}

func (l *line) next() (late, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.frames) == 0 {
		l.busy.Store(false)
		return late{}, false
	}
	f := l.frames[0]
	l.frames = l.frames[1:]
	l.bytes -= len(f.Data)
	return f, true
}

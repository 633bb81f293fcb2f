package network

import (
	"math"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
)

// fabric is the part of a Switch that has no devices and no clock. A frame passes the sender's wire, the link and the
// receiver's wire, in that order. Only one goroutine may call send and advance.
type fabric struct {
	shaper
	chance  func() float64 // returns a random number from 0 up to 1
	deliver func(to int, f frame)

	flying events.Queue[flight]
	bytes  int // of the frames in flying
}

type flight struct {
	path
	frame    frame
	received bool // it has entered the receiver's wire
}

const (
	// Like a router, a wire drops a frame that would wait longer than queueTime and for more than queueBytes.
	queueTime  = 100 * time.Millisecond
	queueBytes = 16 * mtu
	// flyingMax bounds the bytes on all links together. Further frames are dropped.
	flyingMax = 256 << 20
)

var origin = clock.At(1)

// send copies a frame into the fabric. It splits the frame around lost packets, and into bursts.
func (s *fabric) send(now time.Duration, p path, f frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	packets, _ := f.onWire()
	link, counts := s.offer(p, packets), s.counts.at(p)
	if link.Cut {
		counts.Cut += packets
		return
	}
	first, burst := 0, s.burst(p)/mtu
	flush := func(end int) {
		if first < end {
			s.enqueue(now, flight{path: p, frame: f.slice(first, end)}, link.Delay)
		}
		first = end
	}
	for i := range packets {
		if link.Loss > 0 && s.chance() < link.Loss {
			flush(i)
			first++
			counts.Lost++
		} else if i-first == burst {
			flush(i)
		}
	}
	flush(packets)
}

// enqueue puts a frame on its next wire, which is followed by the given delay.
func (s *fabric) enqueue(at time.Duration, f flight, delay time.Duration) {
	wires, end := &s.up, f.from
	if f.received {
		wires, end = &s.down, f.to
	}
	w, bandwidth := wires.at(end), s.conditions.bandwidth(end)
	if f.frame.onlyAcknowledges() {
		bandwidth = 0 // or a full queue in one direction would keep TCP from filling the other
	}
	packets, bytes := f.frame.onWire()
	if s.bytes+len(f.frame) > flyingMax || bandwidth > 0 && w.free-at > max(queueTime, transmission(queueBytes, bandwidth)) {
		s.counts.at(f.path).Overflow += packets
		return
	}
	s.bytes += len(f.frame)
	s.flying.Push(origin.Add(w.transmit(at, bytes, bandwidth)+delay), f)
}

// advance delivers the frames that are due, and returns when to call it next. A frame enters a wire at the time when it
// was due there, so a late call costs no bandwidth.
func (s *fabric) advance(now time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	for next, ok := s.flying.Next(); ok; next, ok = s.flying.Next() {
		at := next.Sub(origin)
		if at > now {
			return at
		}
		f := s.flying.Pop()
		s.bytes -= len(f.frame)
		if f.received {
			s.deliver(f.to, f.frame)
		} else {
			f.received = true
			s.enqueue(at, f, 0)
		}
	}
	return math.MaxInt64
}

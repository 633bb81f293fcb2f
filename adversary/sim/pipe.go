package sim

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// pipe is the state of a Pipe.
type pipe struct {
	Pipe
	from, to members
	free     clock.Instant // when the last waiting message has been transmitted
}

func newPipe(p Pipe, ends int) pipe {
	return pipe{Pipe: p, from: newMembers(p.From, ends), to: newMembers(p.To, ends)}
}

// throughPipes passes a message through all bandwidth limits on its path. Each adds queueing and transmission time.
func (l *links) throughPipes(f *delivery, from, to int, m message.Message) {
	w := l.w
	if w.healed() {
		return
	}
	size := uint64(0)
	for i := range l.pipes {
		p := &l.pipes[i]
		if t := w.elapsed(); !p.from[from] || !p.to[to] || t < p.Begin || p.End > 0 && t >= p.End {
			continue
		}
		if size == 0 {
			size = l.size(m)
		}
		wait, ok := p.take(w.now, size)
		if !ok {
			f.lost = lostQueue
			return
		}
		w.Sometimes(messageQueued, wait > 0)
		w.markPart(partOnNarrowLink, to, m)
		f.delay += wait + p.transmitTime(size)
		f.piped = true
	}
}

// arriving is what the replica's transport tells its core (spec N9). A faulty member always seems to be sending, because
// it can trickle bytes at no cost. With an odd seed, the transport cannot tell.
func (h *host) arriving(from message.ReplicaID) bool {
	w := h.w
	sender := w.hosts[from]
	return w.sc.Seed%2 == 0 && (sender.faulty || !w.healed() && w.now.Before(w.links.at(sender.at, h.at).piped))
}

// take queues a message and returns how long it waits, or false if the queue is full.
func (p *pipe) take(now clock.Instant, size uint64) (wait clock.Duration, ok bool) {
	if p.free.Before(now) {
		p.free = now
	}
	wait = p.free.Sub(now)
	if wait > p.transmitTime(p.Queue) {
		return 0, false
	}
	p.free = p.free.Add(p.transmitTime(size))
	return wait, true
}

// transmitTime returns the transmission time of a number of bytes.
func (p *pipe) transmitTime(bytes uint64) clock.Duration {
	return clock.Duration(bytes * uint64(clock.Second) / p.Rate)
}

// size returns the size of a message's encoding. A broadcast is encoded once.
func (l *links) size(m message.Message) uint64 {
	if l.measured != m {
		l.buf, _ = wire.Append(l.buf[:0], m) // a Byzantine replica's message may have no encoding
		l.measured, l.bytes = m, uint64(len(l.buf))
	}
	return max(l.bytes, 1)
}

package memory

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

// link is one connection: a queue in each direction.
type link struct {
	ends [2]*linkEnd   // the dialler's end, then the target's end
	done chan struct{} // closed when the link goes down
}

// linkEnd is one endpoint's side of a link.
type linkEnd struct {
	link    *link
	owner   *Endpoint
	peer    *peer        // the owner's state for the other endpoint
	out, in *links.Queue // in is the other end's out
}

// newLink connects two endpoints, unless the target refuses. The caller holds the network's mutex.
func newLink(dialler, target *Endpoint) {
	l := &link{done: make(chan struct{})}
	a, b := &linkEnd{link: l, owner: dialler}, &linkEnd{link: l, owner: target}
	l.ends = [2]*linkEnd{a, b}
	p := dialler.table.Peers[target.self]
	replaced, evicted, reason := target.accept(dialler.self, b)
	if reason != 0 {
		target.table.Refused.Add(reason, 1)
		p.Meter.Fail(&transport.RefusedError{Reason: reason})
		dialler.table.Changed.Raise()
		if reason == transport.ReasonClientsFull {
			dialler.backOff()
		}
		introduce(dialler, target, reason)
		return
	}
	dialler.table.Lock()
	dialler.attachLocked(p, a)
	dialler.table.Unlock()
	a.in, b.in = b.out, a.out
	if replaced != nil {
		replaced.link.drop(transport.ReasonReplaced)
	}
	if evicted != nil {
		target.table.Refused.Add(transport.ReasonEvicted, 1)
		evicted.link.drop(&transport.RefusedError{Reason: transport.ReasonEvicted})
		evicted.link.ends[0].owner.backOff()
	}
	for _, x := range l.ends {
		x.owner.network.waiting.remove(x.peer.Key, x.owner)
		go x.receive()
	}
}

// drop ends the link at both ends. Queued frames are lost (spec S2). The caller holds the network's mutex.
func (l *link) drop(err error) {
	select {
	case <-l.done:
		return
	default:
		close(l.done)
	}
	for _, x := range l.ends {
		x.owner.detach(x, err)
	}
	for _, x := range l.ends {
		if key := x.peer.Key; x.owner.needsLink(key) {
			x.owner.network.waiting.add(key, x.owner)
		}
	}
}

// receive passes frames from the other end to the owner's Handler until the link goes down. It waits on channels only,
// so that a synctest bubble sees it as durably blocked.
func (x *linkEnd) receive() {
	e, p := x.owner, x.peer
	defer e.running.Done()
	defer e.network.receiverDone(x)
	if !p.AcquireHandler(x.link.done) {
		return
	}
	defer p.ReleaseHandler()
	if e.cfg.OnUp != nil {
		e.cfg.OnUp(p.Key)
	}
	for batch := []links.Slice(nil); ; {
		if batch = x.in.Take(batch[:0]); len(batch) == 0 {
			select {
			case <-x.in.Ready():
				continue
			case <-x.link.done:
				return
			}
		}
		for _, s := range batch {
			if e.closed.Load() {
				return
			}
			x.deliver(s) // deliver even if the link is down, because the frames have left the queue and are not counted as lost
		}
		clear(batch)
	}
}

// deliver counts a slice and, if it completes a frame, passes a copy of the frame to the Handler. The copy is needed
// because the Handler owns its data, and the sender may have sent the same bytes to other peers.
func (x *linkEnd) deliver(s links.Slice) {
	e, p := x.owner, x.peer
	other := x.link.ends[0]
	if other == x {
		other = x.link.ends[1]
	}
	n := uint64(s.To - s.From)
	other.peer.Meter.BytesOut.Add(n)
	p.Meter.BytesIn.Add(n)
	if !s.Last() {
		return
	}
	if len(s.Frame) > e.frameBytesMax(p) {
		e.table.Refused.Add(transport.ReasonOversize, 1)
		e.network.mu.Lock()
		defer e.network.mu.Unlock()
		x.link.drop(transport.ReasonOversize)
		return
	}
	other.peer.Meter.FramesOut.Add(1)
	p.Meter.FramesIn.Add(1)
	p.Meter.Arriving.Store(s.Class == transport.Bulk)
	e.cfg.Handler(p.Key, bytes.Clone(s.Frame))
	p.Meter.Arriving.Store(false)
}

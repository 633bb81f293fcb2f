package memory

import (
	"net/netip"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

// peer is an endpoint's state for one other endpoint.
//
// The table's Peers and each peer's end change only while both the network's mutex and the table's lock are held.
// Either of the two is therefore enough to read them.
type peer struct {
	links.Peer

	network *Network
	end     *linkEnd // nil while there is no link
}

func (n *Network) newPeer() *peer { return &peer{Addr: "memory", network: n} }

// Queue implements links.Entry.
func (p *peer) Queue() *links.Queue {
	if p.end == nil {
		return nil
	}
	return p.end.out
}

// Link implements links.Entry.
func (p *peer) Link() (l transport.Link) {
	if l.Connected = p.end != nil; l.Connected {
		l.QueuedBytes, l.QueuedFrames = p.end.out.Queued()
	}
	return l
}

// End implements links.Entry.
func (p *peer) End(why transport.Reason) {
	p.network.mu.Lock()
	defer p.network.mu.Unlock()
	p.dropLink(why)
}

// linked reports whether p has a link. p is nil for an unknown peer. The caller holds the network's mutex.
func (p *peer) linked() bool { return p != nil && p.end != nil }

// dropLink ends the link of p, if there is one. The caller holds the network's mutex.
func (p *peer) dropLink(err error) {
	if p.linked() {
		p.end.link.drop(err)
	}
}

// needsLink reports whether key is a member to which e has no link. The caller holds the network's mutex.
func (e *Endpoint) needsLink(key transport.Peer) bool {
	_, member := e.cfg.Members[key]
	return member && key != e.self && !e.table.Peers[key].linked()
}

// accept decides whether to accept a connection from key. If the reason is zero, x has become the peer's link, and the
// caller must drop the links that end in replaced and evicted, unless they are nil. The caller holds the network's
// mutex.
func (e *Endpoint) accept(key transport.Peer, x *linkEnd) (replaced, evicted *linkEnd, reason transport.Reason) {
	e.table.Lock()
	defer e.table.Unlock()
	p, victim, reason := e.table.AdmitLocked(key, netip.Prefix{})
	if reason != 0 {
		return nil, nil, reason
	}
	if victim != nil {
		evicted = victim.end
	}
	replaced = p.end
	e.attachLocked(p, x)
	return replaced, evicted, 0
}

// attachLocked makes x the link of p. The caller holds the network's mutex and the table's lock.
func (e *Endpoint) attachLocked(p *peer, x *linkEnd) {
	x.peer, x.out = p, e.table.AttachLocked(&p.Peer)
	p.end = x
	e.running.Add(1)
}

// detach removes an ended link from its peer. The caller holds the network's mutex.
func (e *Endpoint) detach(x *linkEnd, err error) {
	e.table.Detach(&x.peer.Peer, x.out, err)
	e.table.Lock()
	defer e.table.Unlock()
	if x.peer.end == x {
		x.peer.end = nil
	}
	e.table.NoteChange(x.peer.Role)
}

// frameBytesMax returns the size of the largest frame that e accepts from p.
func (e *Endpoint) frameBytesMax(p *peer) int {
	e.table.RLock()
	defer e.table.RUnlock()
	return e.table.FrameBytesMax(p.Role)
}

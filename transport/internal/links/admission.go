package links

import (
	"container/list"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/transport"
)

// Grace is how long a provisional client is protected from eviction by a new client of the same source. Without it,
// clients that compete at a low limit would evict each other before any of them is served.
const Grace = time.Second

// graceMax is the number of provisional clients at which a source loses its Grace. Otherwise attackers that redial
// immediately could replace each client the moment that its Grace ends. A new client is still evicted only after this
// many older ones.
const graceMax = 64

// Admission enforces an endpoint's limit of clients, and chooses the client to evict at the limit (spec D1). The zero
// value is ready to use. It is safe for concurrent use.
type Admission struct {
	mu          sync.Mutex
	admitted    int
	provisional map[netip.Prefix]*list.List // lists of *Ticket by source, oldest first; no list is empty
}

// Ticket is the state that Admission keeps for one peer. In the zero value, the peer does not count against the limit.
type Ticket struct {
	provisional atomic.Bool
	held        bool
	key         transport.Peer
	source      netip.Prefix
	since       time.Time
	entry       *list.Element // nil unless provisional
}

// Admit counts a client against limit, unless it is counted already. At the limit it evicts a provisional client, whose
// link the caller must end. It returns false if no client can be evicted.
//
// known is the number of clients for which the endpoint has state, including evicted clients whose Handler still runs.
// Admit keeps known at or below twice the limit. If the limit was lowered below the number of admitted clients, the
// bound is that number plus the limit.
func (s *Admission) Admit(p *Ticket, key transport.Peer, source netip.Prefix, known, limit int) (evicted *transport.Peer, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.held {
		return nil, true
	}
	if known-max(limit, s.admitted) >= limit {
		return nil, false
	}
	now := time.Now()
	if s.admitted >= limit {
		victim := s.victim(source, now)
		if victim == nil {
			return nil, false
		}
		s.release(victim)
		evicted = new(victim.key)
	}
	if s.provisional == nil {
		s.provisional = make(map[netip.Prefix]*list.List)
	}
	if s.provisional[source] == nil {
		s.provisional[source] = list.New()
	}
	s.admitted++
	p.held, p.key, p.source, p.since, p.entry = true, key, source, now, s.provisional[source].PushBack(p)
	p.provisional.Store(true)
	return evicted, true
}

// victim returns the oldest provisional client of the source that has the most provisional clients. It returns nil if
// there is none, or if that client is protected by Grace.
func (s *Admission) victim(newcomer netip.Prefix, now time.Time) (oldest *Ticket) {
	largest, own := 0, 0
	for source, l := range s.provisional {
		if source == newcomer {
			own = l.Len()
		}
		if p := l.Front().Value.(*Ticket); l.Len() > largest || l.Len() == largest && p.since.Before(oldest.since) {
			oldest, largest = p, l.Len()
		}
	}
	if oldest != nil && (largest > own+1 || largest >= graceMax || now.Sub(oldest.since) >= Grace) {
		return oldest
	}
	return nil
}

// Sent records that a frame is sent to a peer. A frame that is not provisional makes the peer established.
func (s *Admission) Sent(p *Ticket, f *transport.Frame) {
	if f.Provisional || !p.provisional.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeProvisional(p)
}

// Release stops counting a peer against the limit. It does nothing if the peer is not counted.
func (s *Admission) Release(p *Ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release(p)
}

func (s *Admission) release(p *Ticket) {
	if p.held {
		p.held = false
		s.admitted--
		s.removeProvisional(p)
	}
}

// removeProvisional removes a client from the candidates for eviction.
func (s *Admission) removeProvisional(p *Ticket) {
	if p.entry == nil {
		return
	}
	l := s.provisional[p.source]
	l.Remove(p.entry)
	if l.Len() == 0 {
		delete(s.provisional, p.source)
	}
	p.entry = nil
	p.provisional.Store(false)
}

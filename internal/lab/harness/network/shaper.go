package network

import (
	"sync"
	"time"
)

// Counts say what has happened on one link, so that a caller can verify that a fault took effect. A Switch counts
// packets, and a Relay counts reads and connection attempts.
type Counts struct {
	Sent      int // offered to the link, whatever happened next
	Delayed   int // by Link.Delay
	Throttled int // subject to the bandwidth of either end
	Cut       int // dropped by a Switch or held by a Relay, because of Link.Cut
	Lost      int // dropped because of Link.Loss
	Overflow  int // dropped because a queue was full
}

// path names a link.
type path struct{ from, to int }

// wire is one direction of an end's access link, which transmits in order of arrival.
type wire struct {
	free time.Duration // when it will have transmitted all that it has accepted
}

// transmit accepts data that arrives at the given time, and returns when its last byte leaves.
func (w *wire) transmit(at time.Duration, bytes int, bandwidth float64) time.Duration {
	if bandwidth == 0 {
		return at
	}
	w.free = max(w.free, at) + transmission(bytes, bandwidth)
	return w.free
}

func transmission(bytes int, bandwidth float64) time.Duration {
	return time.Duration(float64(bytes) * 8 / bandwidth * float64(time.Second))
}

// table is a map whose entries are created on first use.
type table[K comparable, V any] map[K]*V

func (t *table[K, V]) at(key K) *V {
	if *t == nil {
		*t = make(table[K, V])
	}
	if (*t)[key] == nil {
		(*t)[key] = new(V)
	}
	return (*t)[key]
}

// shaper is the state that both carriers keep. Its times count from the start of the carrier.
type shaper struct {
	mu         sync.Mutex
	conditions Conditions
	up, down   table[int, wire] // by end
	counts     table[path, Counts]
}

// Set replaces the conditions with a copy of c. Data in flight keeps its delay.
func (s *shaper) Set(c Conditions) error {
	if err := c.Validate(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conditions = c.clone()
	return nil
}

// Counts returns the totals of the link from one end to another.
func (s *shaper) Counts(from, to int) Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return *s.counts.at(path{from, to})
}

// offer counts n packets or reads on a link, and returns the link. The caller holds mu.
func (s *shaper) offer(p path, n int) Link {
	link, counts := s.conditions.Link(p.from, p.to), s.counts.at(p)
	counts.Sent += n
	if link.Delay > 0 {
		counts.Delayed += n
	}
	if s.conditions.bandwidth(p.from) > 0 || s.conditions.bandwidth(p.to) > 0 {
		counts.Throttled += n
	}
	return link
}

// burst returns the bytes that a path transmits in 2 ms, from one packet to a megabyte. Larger units would make
// connections wait too long for their turns. The caller holds mu.
func (s *shaper) burst(p path) int {
	size := float64(1 << 20)
	for _, end := range []int{p.from, p.to} {
		if b := s.conditions.bandwidth(end); b > 0 {
			size = min(size, b/8*0.002)
		}
	}
	return max(int(size), mtu)
}

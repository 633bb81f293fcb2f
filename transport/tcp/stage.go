package tcp

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
)

// pendingConn is an accepted connection that has not authenticated yet.
type pendingConn struct {
	raw     net.Conn
	source  netip.Prefix
	evicted chan struct{} // closed when a stage has closed raw
	stage   *stage        // the stage that it was added to last
	since   time.Time     // when it was added; guarded by the stage's mutex
}

// stage is a bounded set of connections that are at the same step of authentication, in the order of arrival.
type stage struct {
	mu    sync.Mutex
	max   int
	conns []*pendingConn
	count map[netip.Prefix]int           // number of conns by source
	turns map[netip.Prefix]chan struct{} // see turnOf; only for sources in count
}

// add adds a connection. If the stage then has more than max, add closes the victim.
func (q *stage) add(a *pendingConn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.count == nil {
		q.count, q.turns = make(map[netip.Prefix]int), make(map[netip.Prefix]chan struct{})
	}
	a.stage, a.since = q, time.Now()
	q.conns = append(q.conns, a)
	q.count[a.source]++
	if len(q.conns) > q.max {
		victim := q.delete(q.victim())
		_ = victim.raw.Close()
		close(victim.evicted)
	}
}

// victim returns the index of the oldest connection of the source that has the most connections. If several sources
// have equally many, it chooses the oldest of their connections.
func (q *stage) victim() (oldest int) {
	largest := 0
	for i, a := range q.conns {
		if n := q.count[a.source]; n > largest {
			oldest, largest = i, n
		}
	}
	return oldest
}

func (q *stage) delete(i int) *pendingConn {
	a := q.conns[i]
	q.conns = slices.Delete(q.conns, i, i+1)
	q.count[a.source]--
	if q.count[a.source] == 0 {
		delete(q.count, a.source)
		delete(q.turns, a.source)
	}
	return a
}

// turnOf returns a semaphore with one place, which the stage's connections from a source share.
func (q *stage) turnOf(source netip.Prefix) chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	turn := q.turns[source]
	if turn == nil {
		turn = make(chan struct{}, 1)
		if q.count[source] > 0 {
			q.turns[source] = turn
		}
	}
	return turn
}

// renew makes a connection the youngest, so that it is evicted last. It reports whether add had closed and removed it
// already.
func (q *stage) renew(a *pendingConn) (evicted bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.conns, a)
	if i >= 0 {
		q.conns, a.since = append(slices.Delete(q.conns, i, i+1), a), time.Now()
	}
	return i < 0
}

// holds reports whether add has not closed and removed a connection.
func (q *stage) holds(a *pendingConn) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Contains(q.conns, a)
}

// remove removes a connection. It reports whether add had closed and removed it already.
func (q *stage) remove(a *pendingConn) (evicted bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.conns, a)
	if i >= 0 {
		q.delete(i)
	}
	return i < 0
}

// timeUntilEvictable returns how long the caller must wait so that add evicts no connection younger than minAge.
func (q *stage) timeUntilEvictable(minAge time.Duration) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.conns) < q.max {
		return 0
	}
	return minAge - time.Since(q.conns[q.victim()].since)
}

// sourceOf returns the network of a connection's other end, which is zero unless its address is IP:PORT.
func sourceOf(conn net.Conn) netip.Prefix { return limits.Network(remoteAddress(conn)) }

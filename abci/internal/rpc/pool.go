package rpc

import (
	"sync"
	"sync/atomic"
	"time"
)

// patience is how long a client may keep the server waiting while it holds something that another client needs.
const patience = time.Second

// pool shares a bounded resource among connections. When it runs short, it closes the connections that have waited
// longest for their clients. It does not close one that waits for the backend.
type pool struct {
	short atomic.Bool // a connection has found too little, and nothing has been freed since

	mu    sync.Mutex
	free  int
	held  map[*conn]int
	freed chan struct{} // is closed when short becomes false
}

func newPool(size int) *pool { return &pool{free: size, held: make(map[*conn]int)} }

// await sets the share of a connection to n. It reports false if stop is closed or the timeout fires first. To rule out
// a deadlock, a connection that has a share may only lower it.
func (p *pool) await(c *conn, n int, stop <-chan struct{}, timeout <-chan time.Time) bool {
	for {
		freed := p.try(c, n, false)
		if freed == nil {
			return true
		}
		select {
		case <-freed:
		case <-time.After(patience / 4):
		case <-timeout:
			return false
		case <-stop:
			return false
		}
	}
}

// seize is like await, but does not wait, for example because the memory is allocated already. It has no patience with
// a connection that holds more than twice as much, so that large replies cannot crowd out small ones.
func (p *pool) seize(c *conn, n int) bool { return p.try(c, n, true) == nil }

// try returns nil if it has set the share, and otherwise a channel that says when to try again.
func (p *pool) try(c *conn, n int, urgent bool) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	for n > p.free+p.held[c] {
		var slowest *conn
		longest := time.Duration(-1)
		for other, share := range p.held {
			if d := other.waited(); other != c && d > longest && (d >= patience || urgent && share/2 > n) {
				slowest, longest = other, d
			}
		}
		if slowest == nil {
			if !p.short.Swap(true) {
				p.freed = make(chan struct{})
			}
			return p.freed
		}
		slowest.interrupt()
		p.set(slowest, 0)
	}
	if p.held[c] == 0 && c.waited() > 0 { // the time before it held anything does not count
		c.awaitClient(true)
	}
	p.set(c, n)
	return nil
}

func (p *pool) release(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.set(c, 0)
}

func (p *pool) set(c *conn, n int) {
	if n < p.held[c] && p.short.Swap(false) {
		close(p.freed)
	}
	p.free += p.held[c] - n
	delete(p.held, c)
	if n > 0 {
		p.held[c] = n
	}
}

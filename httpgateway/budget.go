package httpgateway

import (
	"container/list"
	"context"
	"sync"
	"time"
)

const (
	// waitingMax bounds the connections that have neither a call in flight nor a stream.
	waitingMax = 1024
	// bufferedMax bounds the bytes of their bodies and responses. Those up to smallBytes count as part of the
	// connection, so that large ones cannot displace them.
	bufferedMax = 32 << 20
	smallBytes  = 4 << 10
	// patience is how long a caller may take to send a header, to send a body, and to read a response or a batch.
	patience = 10 * time.Second
	// grace replaces patience for the refusal that an evicted caller gets.
	grace = time.Second
	// linger is how long an evicted caller's bytes are then discarded. Closing with unread bytes would reset the
	// connection, which can destroy the refusal.
	linger = 50 * time.Millisecond
)

// budget bounds what callers can hold by being slow. When it is exceeded, it evicts those that have waited longest.
// Refusing newcomers instead would let slow callers lock out all others.
type budget struct {
	limit int

	mu     sync.Mutex
	used   int
	claims list.List // in the order of eviction
}

// claim is one caller's share of a budget.
type claim struct {
	interrupt func() // called on eviction, with the budget locked

	size    int
	place   *list.Element
	evicted bool
	vacated chan struct{}   // made on eviction, and closed by the holder's next charge
	victims []chan struct{} // vacated, of the claims that the last charge has evicted
}

// charge sets the size of a claim and makes it the newest. A claim of size 0 is not evicted. If the claim has been
// evicted before, charge returns false.
func (b *budget) charge(c *claim, size int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.vacated != nil {
		close(c.vacated)
	}
	c.vacated, c.victims = nil, nil
	b.remove(c)
	if c.evicted || size == 0 {
		return !c.evicted
	}
	for b.used > 0 && b.used+size > b.limit {
		oldest := b.claims.Front().Value.(*claim)
		b.remove(oldest)
		oldest.evicted, oldest.vacated = true, make(chan struct{})
		oldest.interrupt()
		c.victims = append(c.victims, oldest.vacated)
	}
	b.used += size
	c.size, c.place = size, b.claims.PushBack(c)
	return true
}

// demote makes a claim the next to be evicted.
func (b *budget) demote(c *claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.place != nil {
		b.claims.MoveToFront(c.place)
	}
}

// awaitRoom waits until the callers that the last charge has evicted have let go, or ctx ends. In a burst, newcomers
// would otherwise allocate faster than that.
func (c *claim) awaitRoom(ctx context.Context) {
	for _, vacated := range c.victims {
		select {
		case <-vacated:
		case <-ctx.Done():
		}
	}
}

func (b *budget) remove(c *claim) {
	if c.place != nil {
		b.used -= c.size
		b.claims.Remove(c.place)
		c.place = nil
	}
}

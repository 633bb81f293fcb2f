package client

import (
	"context"
	"sync"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
)

// done returns a channel that is closed when a call has an outcome.
func done(x *caller.Call) <-chan struct{} { return x.Tag.(chan struct{}) }

// divided prepares the call that takes over the last operations of another. Their goroutines go on waiting for the
// first call, and look again when it has ended.
func divided(x, rest *caller.Call) { rest.Tag, rest.Began = make(chan struct{}), x.Began }

// ended wakes the goroutines that wait for a call. An opening has none.
func (c *Client) ended(x *caller.Call) {
	if x.Waiters > 1 {
		c.sender.returning.Add(x.Waiters)
	}
	if waits, ok := x.Tag.(chan struct{}); ok {
		c.measures.Operations.Observe(c.clock.Now().Sub(x.Began), len(x.Ops()))
		close(waits)
	}
}

// follow waits until an operation that has joined call x has an outcome, in that call or in a later part of it. It
// returns false if ctx ends or the client is refused first.
func (c *Client) follow(ctx context.Context, o *caller.Op, x *caller.Call, refused *interruption) bool {
	for wait(ctx, x, refused) {
		if !x.Divided() {
			return true
		}
		c.mu.Lock()
		next := o.Call()
		c.mu.Unlock()
		if next == x {
			return true
		}
		x = next
	}
	return false
}

// wait waits until a call has an outcome, and returns false if ctx ends or the client is refused first.
func wait(ctx context.Context, x *caller.Call, refused *interruption) bool {
	select {
	case <-done(x):
		return true
	default:
	}
	select {
	case <-done(x):
		return true
	case <-ctx.Done():
	case <-refused.done:
	}
	return false
}

// waitKey is everything that ends the wait for an operation.
type waitKey struct {
	done, ctx <-chan struct{}
	refused   *interruption
}

// waitSharing lets goroutines in Do that wait for the same things leave the select to one of them. Hundreds of selects
// on the same channels would cost more than the rest of the client. Client.mu guards it.
type waitSharing struct {
	last  waitKey         // of the newest operation
	group *sync.WaitGroup // of the newest operations, if several had that key
}

// join returns the group of an operation that has just been queued, or nil if it waits alone. If first is true, the
// caller must wait for the call and then call Done.
func (s *waitSharing) join(key waitKey) (group *sync.WaitGroup, first bool) {
	if key != s.last {
		s.last, s.group = key, nil
	} else if first = s.group == nil; first {
		s.group = new(sync.WaitGroup)
		s.group.Add(1)
	}
	return s.group, first
}

// leave is called when Do stops waiting for the call that its operation joined. The goroutines that wait for one call
// wake at once, and many of them submit another operation. The sender is woken only by the last, so that those
// operations share a request and its signature.
func (c *Client) leave(x *caller.Call, interrupted bool) {
	s := &c.sender
	if interrupted { // the call may go on without this goroutine
		c.mu.Lock()
		ended := x.Ended()
		if !ended {
			x.Waiters--
		}
		c.mu.Unlock()
		if !ended {
			return
		}
	}
	if x.Waiters > 1 && s.returning.Add(-1) == 0 {
		c.kick()
	}
}

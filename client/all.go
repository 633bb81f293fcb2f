package client

import (
	"cmp"
	"context"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
)

// DoAll executes many operations and returns when each has an outcome. It is equivalent to concurrent calls of Do, but
// needs only one goroutine and is much cheaper. A few goroutines with several hundred operations each can saturate a
// cluster.
//
// results[i] and errs[i] are what Do would have returned for ops[i], and errs is nil if no operation failed. The
// results share memory, so copy any that you keep for long. The operations are executed independently and in no
// particular order: they are not a transaction. If ctx ends or the client is closed, each unfinished operation fails as
// it would in Do, and each unknown outcome can be passed to Resolve.
//
// ops and its elements must not change before DoAll returns. Up to 256 waiting operations, also from different calls,
// share one request if they fit into Config.OpBytesMax with 4 extra bytes each. DoAll blocks other calls and replies
// while it queues its operations, which takes microseconds for hundreds of them. Split millions of operations over
// several calls.
//
// Later operations wait for any that a block's budget postpones, so give bulk loads of long values their own client.
func (c *Client) DoAll(ctx context.Context, ops [][]byte) (results [][]byte, errs []error) {
	list := make([]caller.Op, len(ops))
	for i, data := range ops {
		list[i].Data = data
	}
	return c.doAll(ctx, list)
}

func (c *Client) doAll(ctx context.Context, ops []caller.Op) ([][]byte, []error) {
	b := batch{ops: ops, results: make([][]byte, len(ops))}
	refused, refusedErr := c.admission()
	for i := range ops {
		b.note(i, cmp.Or(c.check(ctx, ops[i].Data), refusedErr))
	}
	c.submit(&b)
	c.kick()
	end := c.outcome
	if !c.waitForAll(ctx, ops, refused) {
		end = c.canceller(ctx, refused)
		c.mu.Lock()
		defer c.mu.Unlock()
	}
	for i := len(ops) - 1; i >= 0; i-- { // newest first, because the last operation of a call is the cheapest to remove
		if o := &b.ops[i]; o.Call() != nil {
			result, err := end(o)
			b.results[i] = result
			b.note(i, err)
		}
	}
	return b.results, b.errs
}

// batch is the state of one call of DoAll.
type batch struct {
	outcomes

	ops []caller.Op // an operation that was not submitted has no call
}

// outcomes is what DoAll and ReadAll return.
type outcomes struct {
	results [][]byte
	errs    []error // nil until there is an error
}

func (o *outcomes) note(i int, err error) {
	switch {
	case err == nil:
		return
	case o.errs == nil:
		o.errs = make([]error, len(o.results))
	}
	o.errs[i] = err
}

// submit queues the operations that have not failed already.
func (c *Client) submit(b *batch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range b.ops {
		if b.errs == nil || b.errs[i] == nil {
			b.note(i, c.enqueue(&b.ops[i]))
		}
	}
}

// waitForAll waits until all operations have an outcome. It returns false if ctx ends or the client is refused first.
func (c *Client) waitForAll(ctx context.Context, ops []caller.Op, refused *interruption) bool {
	c.mu.Lock()
	for i := range ops {
		for x := ops[i].Call(); x != nil && !x.Ended(); x = ops[i].Call() {
			c.mu.Unlock()
			if !wait(ctx, x, refused) {
				return false
			}
			c.mu.Lock()
		}
	}
	c.mu.Unlock()
	return true
}

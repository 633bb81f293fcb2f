package local

import (
	"cmp"
	"context"
	"slices"
)

// After a block's budget has postponed an operation, the client lets those in flight end, and then sends the waiting
// ones from the oldest on. A remote client does the same, so that its own load cannot starve an operation (spec X15).

// line holds the operations that wait for that, or for a blocked window. Client.mu guards it.
type line struct {
	places   []*place // by age
	draining bool     // nothing is sent until no operation is in flight
}

type place struct {
	age  uint64
	turn chan struct{} // is signaled when the operation may be sent
}

// awaitTurn waits in the line. Whether it fails or not, the caller must then call leave. c.mu is held, and is released
// during the wait.
func (c *Client) awaitTurn(ctx context.Context, age uint64) error {
	p := &place{age: age, turn: make(chan struct{}, 1)}
	i, _ := c.line.find(age)
	c.line.places = slices.Insert(c.line.places, i, p)
	c.advance()
	for {
		err := c.awaitSignal(ctx, p)
		if err != nil || !c.mustWait(p) { // a clock reading may have taken the last number since the signal
			return err
		}
	}
}

// awaitSignal releases c.mu while it waits.
func (c *Client) awaitSignal(ctx context.Context, p *place) error {
	c.mu.Unlock()
	defer c.mu.Lock()
	select {
	case <-p.turn:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-c.Done():
		return c.Err()
	}
}

// leave removes an operation from the line. c.mu is held.
func (c *Client) leave(age uint64) {
	i, _ := c.line.find(age)
	c.line.places = slices.Delete(c.line.places, i, i+1)
	c.advance()
}

func (l *line) find(age uint64) (int, bool) {
	return slices.BinarySearchFunc(l.places, age, func(p *place, age uint64) int { return cmp.Compare(p.age, age) })
}

// advance gives the oldest operation its turn, unless that must wait. c.mu is held.
func (c *Client) advance() {
	l := &c.line
	l.draining = l.draining && c.inFlight() > 0
	if len(l.places) == 0 || c.mustWait(l.places[0]) {
		return
	}
	select {
	case l.places[0].turn <- struct{}{}:
	default:
	}
}

// mustWait reports whether the head of the line cannot be sent yet. A clock reading waits only for a number.
func (c *Client) mustWait(head *place) bool {
	if head.age == readingAge {
		return c.session != nil && !c.session.HasRoom()
	}
	return c.line.draining || c.blocked()
}

// blocked reports whether the window is full only because later operations have overtaken the oldest, as they do in a
// primary's backlog (spec B5). That is no overload. c.mu is held.
func (c *Client) blocked() bool {
	return c.session != nil && !c.session.HasRoom() && c.inFlight() < min(outstandingMax, c.window)
}

// resend sends a postponed operation again. It keeps its turn until it is sent, so that no later one overtakes it.
func (c *Client) resend(ctx context.Context, s *submission) error {
	c.mu.Lock()
	c.line.draining = true
	err := c.awaitTurn(ctx, s.age)
	if err == nil {
		err = c.number(ctx, s)
	}
	c.mu.Unlock()
	if err == nil {
		err = c.transmit(ctx, s)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leave(s.age)
	return err
}

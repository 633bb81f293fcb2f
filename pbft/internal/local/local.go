// Package local is the in-process client behind Replica.Submit. It has one session under the replica's key. It numbers
// requests and openings with the same types as a remote client (package caller), but it trusts its own replica, so it
// neither counts replies nor retransmits.
//
// The package starts a short goroutine to send each opening, and one that waits for it after Reopen.
package local

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Errors of operations that were not executed. Package pbft exports and documents them.
var (
	ErrOverloaded     = errors.New("pbft: overloaded, the operation was not admitted")
	ErrSessionExpired = errors.New("pbft: session expired, the operation was not executed")
)

// errForgotten is the cause of an unknown outcome that the session table no longer has.
var errForgotten = errors.New("the operation was executed or withdrawn, and its reply is no longer stored")

// Client submits operations. Its methods are safe for concurrent use.
type Client struct {
	*life.Life

	send   func(context.Context, message.Request) error
	window int
	offer  atomic.Uint64

	oneReading sync.Mutex // held during SubmitReading; locked before mu

	mu      sync.Mutex
	session *session        // nil while none is open
	waiting map[ID]*session // the operations in flight, which may be of earlier sessions
	idle    []chan outcome  // of operations that have ended, to be used again

	submitted uint64 // counts the calls of Submit
	line      line
	reading   ID // of the newest clock reading

	opening   *opening // nil if none is in flight
	nonces    caller.Nonces
	reopening bool          // insist runs
	executed  message.Seq   // the core knows that blocks up to this one are executed
	nextBlock chan struct{} // closed by OnExecuted; nil while nobody waits for that
}

type session struct {
	caller.Numbers[chan outcome]

	id message.SessionID
}

// ID identifies an operation.
type ID struct {
	Session message.SessionID
	Number  uint64
}

// submission is one call of Submit.
type submission struct {
	op  []byte
	age uint64 // its position among all calls, or readingAge

	// These describe its latest request.
	id      ID
	awaited uint64
	outcome chan outcome
}

type outcome struct {
	code   message.ReplyCode
	result []byte
}

// outstandingMax bounds the operations in flight. Submit refuses more with ErrOverloaded.
const outstandingMax = 1000

// readingAge puts a clock reading at the head of the line.
const readingAge = 0

// New returns a client whose sessions have the given window. send gives a request to the replica. If it returns an
// error, the request was not sent.
func New(l *life.Life, window int, send func(context.Context, message.Request) error) *Client {
	return &Client{Life: l, send: send, window: window, waiting: make(map[ID]*session)}
}

// Submit has op ordered and executed, and returns its result. It keeps op. If there is an error, unknown is zero if the
// operation was not executed and never will be, and otherwise identifies it (spec X5).
func (c *Client) Submit(ctx context.Context, op []byte) (result []byte, unknown ID, err error) {
	s := submission{op: op}
	return c.complete(ctx, &s, c.admit(ctx, &s))
}

// SubmitReading is like Submit for a reading of the member's clock. Deadlines wait for it, so it takes the next number
// that is free, and does not count against the limit of the other operations (spec X16).
func (c *Client) SubmitReading(ctx context.Context, op []byte) (result []byte, unknown ID, err error) {
	c.oneReading.Lock()
	defer c.oneReading.Unlock()
	s := submission{op: op, age: readingAge}
	c.mu.Lock()
	err = c.numberInTurn(ctx, &s)
	c.mu.Unlock()
	return c.complete(ctx, &s, err)
}

// complete sends an operation until it has an outcome. err is the reason why it has got no number, or nil.
func (c *Client) complete(ctx context.Context, s *submission, err error) ([]byte, ID, error) {
	if err == nil {
		err = c.transmit(ctx, s)
	}
	for err == nil {
		var o outcome
		if o, err = c.await(ctx, s); err != nil {
			return nil, s.id, err
		}
		if o.code != message.ReplyPostponed {
			return c.conclude(s.id, s.outcome, o)
		}
		err = c.resend(ctx, s)
	}
	return nil, ID{}, err
}

// admit numbers a new operation, after any that wait in the line.
func (c *Client) admit(ctx context.Context, s *submission) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.submitted++
	s.age = c.submitted
	if len(c.line.places) == 0 && !c.blocked() {
		return c.number(ctx, s)
	}
	if len(c.line.places) >= min(outstandingMax, c.window) {
		return ErrOverloaded
	}
	return c.numberInTurn(ctx, s)
}

// numberInTurn numbers an operation once it is at the head of the line. c.mu is held.
func (c *Client) numberInTurn(ctx context.Context, s *submission) error {
	defer c.leave(s.age)
	if err := c.awaitTurn(ctx, s.age); err != nil {
		return err
	}
	return c.number(ctx, s)
}

// number gives an operation its number and the channel for its outcome. It opens a session if there is none. c.mu is
// held.
func (c *Client) number(ctx context.Context, s *submission) (err error) {
	for c.session == nil && err == nil {
		err = c.open(ctx)
	}
	if err = cmp.Or(err, c.Err()); err != nil {
		return err
	}
	if s.age != readingAge && c.inFlight() >= outstandingMax || !c.session.HasRoom() {
		return ErrOverloaded
	}
	if last := len(c.idle) - 1; last >= 0 {
		s.outcome, c.idle = c.idle[last], c.idle[:last]
	} else {
		s.outcome = make(chan outcome, 1)
	}
	s.id.Session = c.session.id
	s.id.Number, s.awaited = c.session.Issue(s.outcome)
	c.waiting[s.id] = c.session
	if s.age == readingAge {
		c.reading = s.id
	}
	return nil
}

// inFlight returns the number of operations in flight, apart from a clock reading. c.mu is held.
func (c *Client) inFlight() int {
	if c.waiting[c.reading] != nil {
		return len(c.waiting) - 1
	}
	return len(c.waiting)
}

// transmit gives a numbered operation to the replica.
func (c *Client) transmit(ctx context.Context, s *submission) error {
	err := c.send(ctx, message.Request{Session: s.id.Session, Number: s.id.Number, Awaited: s.awaited, Op: s.op})
	if err != nil {
		// Only the number of a request that was not sent is given up. A higher Awaited would make a sent one
		// inadmissible, except in pools that hold it already, where it would stay an obligation of the primary (spec
		// T1).
		c.mu.Lock()
		defer c.mu.Unlock()
		c.release(s.id)
	}
	return err
}

// await waits for the outcome of an operation that was sent.
func (c *Client) await(ctx context.Context, s *submission) (o outcome, err error) {
	select {
	case o = <-s.outcome:
		return o, nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-c.Done():
		err = c.Err()
	}
	select {
	case o = <-s.outcome: // the outcome came at the same time
		return o, nil
	default:
		return o, err
	}
}

// release ends the wait for an operation and returns its channel, or nil if it is not in flight. c.mu is held.
func (c *Client) release(id ID) chan outcome {
	s := c.waiting[id]
	if s == nil {
		return nil
	}
	ch := s.At(id.Number)
	s.Release(id.Number)
	delete(c.waiting, id)
	c.advance()
	return ch
}

// conclude returns an outcome in the form of Submit, and keeps its channel for another operation.
func (c *Client) conclude(id ID, ch chan outcome, o outcome) ([]byte, ID, error) {
	c.mu.Lock()
	c.idle = append(c.idle, ch)
	c.mu.Unlock()
	switch o.code {
	case message.ReplyOK:
		return o.result, ID{}, nil
	case message.ReplyBusy:
		return nil, ID{}, ErrOverloaded
	case message.ReplyExpired:
		return nil, ID{}, ErrSessionExpired
	}
	return nil, id, errForgotten
}

// OnReply takes the outcome of a request under the replica's key.
func (c *Client) OnReply(r *message.Request, m *message.Reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Type == message.RequestOpen {
		c.onOpened(r.Number, m)
		return
	}
	if m.Code == message.ReplyExpired && c.session != nil && r.Session == c.session.id {
		c.session = nil // it was evicted, and the next operation opens another
	}
	if ch := c.release(ID{r.Session, r.Number}); ch != nil {
		ch <- outcome{code: m.Code, result: bytes.Clone(m.Result)} // the session table and the application may share the original
	}
}

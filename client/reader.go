package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/internal/protocol/watch"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// reading drives the state machine of reads without ordering. Whoever gives the machine an input also sends its output,
// and the sender handles timeouts. Client.mu guards it.
type reading struct {
	reader  *reads.Reader
	watcher *watch.Watcher // see sendWatches
	due     clock.Instant  // when the sender wakes for reads, or zero

	keys   *crypto.Keyring // of keysOf; built at the first certified read of an epoch
	keysOf *message.Members
}

// readGroup is the reads that one goroutine waits for.
type readGroup struct {
	open int
	done chan struct{}
}

func (c *Client) newReader(members *message.Members) *reads.Reader {
	return reads.New(reads.Config{
		Cluster: c.validator.Cluster(), Members: members, Key: c.cfg.Key.Public(), Home: c.cfg.Home, FirstID: rand.Uint64(),
		QueryBytes: c.queryBytes(), Operations: c.cfg.QueryOperation != nil, Timeout: c.caller.Timeout,
		Ended: func(x *reads.Read) {
			g := x.Tag.(*readGroup)
			g.open--
			if g.open == 0 {
				close(g.done)
			}
		},
	})
}

// askUnordered submits reads and waits until all have ended. It returns why it has canceled some, or nil.
func (c *Client) askUnordered(ctx context.Context, list []reads.Read) error {
	refused, err := c.lockForRead(ctx)
	if err != nil {
		return err
	}
	g := &readGroup{open: len(list), done: make(chan struct{})}
	now := c.clock.Now()
	for i := range list {
		list[i].Tag = g
		c.reading.reader.Submit(&list[i], now)
	}
	c.sendReadsAndUnlock(now)
	if err = c.awaitRead(ctx, g.done, refused); err == nil {
		return nil
	}
	c.mu.Lock()
	why := c.reading.reader.Obstacle(list)
	for i := range list {
		c.reading.reader.Cancel(&list[i])
	}
	c.sendReadsAndUnlock(c.clock.Now())
	return c.explainRead(err, why, &list[0])
}

// lockForRead locks c.mu, unless it returns why no read or watch can begin.
func (c *Client) lockForRead(ctx context.Context) (*interruption, error) {
	refused := c.refusals.reads.Load()
	_, err := c.admission()
	if err != nil && !errors.Is(err, ErrSessionsFull) {
		return nil, err
	}
	c.mu.Lock()
	err = cmp.Or(c.caller.WrongGenesis(), ctx.Err())
	if c.closed {
		err = ErrClosed
	}
	if err != nil {
		c.mu.Unlock()
	}
	return refused, err
}

// awaitRead waits until done is closed, or returns why a read or watch must be canceled.
func (c *Client) awaitRead(ctx context.Context, done <-chan struct{}, refused *interruption) error {
	select {
	case <-done:
		return nil
	case <-c.closing:
		return ErrClosed
	case <-refused.done:
		return refused.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// explainRead adds the likely cause to the error of a read whose deadline has passed.
func (c *Client) explainRead(err error, why reads.Obstacle, x *reads.Read) error {
	if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	cause, stalled := c.cause()
	switch {
	case stalled || why == reads.NoObstacle:
	case why == reads.Silence && x.Certification != nil:
		cause = "; too few replicas have signed an answer: the query may be slow, or they may wait for other queries, a view change or a signer" + cause
	case why == reads.Silence:
		cause = "; too few replicas have answered: the query may be slow, or they may wait for other queries or a view change" + cause
	case x.Stale && x.AtLeast > c.Seen():
		cause = fmt.Sprintf("; too few replicas have given the same answer at or above block %d, which Stale.AtLeast asks for%s", x.AtLeast, cause)
	default:
		cause = "; too few replicas have given the same answer: some may lag or be learners, or the application's Query may not be deterministic" + cause
	}
	if cause == "" {
		return err
	}
	return fmt.Errorf("%w%s", err, cause)
}

// onAnswers counts a member's answers to a read.
func (c *Client) onAnswers(peer transport.Peer, m *message.Answers) {
	if len(m.Sigs) > 0 && !c.verifyAnswers(peer, m) {
		return
	}
	now := c.clock.Now()
	c.mu.Lock()
	if i := c.Members().IndexOfKey(peer); i >= 0 {
		c.reading.reader.Hear(i, m, now)
	}
	c.sendReadsAndUnlock(now)
}

// sendReads sends the reads that are due, and returns when to call it again, or zero. Only the sender calls it.
func (c *Client) sendReads() clock.Instant {
	now := c.clock.Now()
	c.mu.Lock()
	out := c.reading.reader.Output(now)
	c.reading.due = out.Next
	c.postReadsAndUnlock(&out)
	return out.Next
}

// sendReadsAndUnlock takes the reader's output, releases c.mu, and sends it. It wakes the sender only if that would
// sleep too long, which is rare while reads are answered in time.
func (c *Client) sendReadsAndUnlock(now clock.Instant) {
	r := &c.reading
	out := r.reader.Output(now)
	if !out.Next.IsZero() && (r.due.IsZero() || out.Next.Before(r.due)) {
		r.due = out.Next
		c.kick()
	}
	c.postReadsAndUnlock(&out)
}

func (c *Client) postReadsAndUnlock(out *reads.Output) {
	if c.closed {
		c.mu.Unlock()
		return
	}
	type frame struct {
		to   transport.Peer
		data []byte
	}
	var buf [8]frame
	frames, members := buf[:0], c.Members()
	for _, p := range out.Send {
		data := mustEncode(p.Read)
		for i, asked := range p.To {
			if asked {
				frames = append(frames, frame{members.At(i).Key, data})
			}
		}
	}
	c.mu.Unlock()
	for _, f := range frames {
		c.sendTo(f.to, f.data)
	}
	for _, o := range out.Order {
		go c.orderRead(o)
	}
	if out.Fetch {
		c.askAll(members)
	}
}

package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/pbft"
)

// conn is one connection. Only the goroutine that serves it uses it, except for nc, cancel and halfClosed.
type conn struct {
	gw         *Gateway
	nc         net.Conn
	ctx        context.Context // parent of its operations' contexts
	cancel     context.CancelFunc
	halfClosed time.Time // when the client closed its sending side, if it did; guarded by gw.mu

	id         int64
	readAhead  *readAhead // nil until an operation took longer than readAheadAfter
	in         reader
	received   time.Time // when the oldest command in the buffer arrived, or earlier
	batch      batch
	tx         *transaction                // nil outside of MULTI
	watching   bool                        // a WATCH was refused, and the transaction that relies on it has not begun
	unresolved *client.UnknownOutcomeError // an earlier operation that may still be executed, or nil
	out        []byte
	done       []kv.Result
	quit       bool // close the connection after the next flush
}

func newConn(g *Gateway, nc net.Conn) *conn {
	c := &conn{gw: g, nc: nc, in: reader{src: nc}, batch: batch{bytesMax: g.cfg.OpBytesMax}}
	c.ctx, c.cancel = context.WithCancel(g.ctx)
	return c
}

// close closes the connection and waits until nothing reads it.
func (c *conn) close() {
	_ = c.nc.Close()
	c.cancel()
	if c.readAhead != nil {
		c.readAhead.stop()
	}
}

// serve repeatedly collects all buffered commands, executes them and writes their replies.
func (c *conn) serve() {
	for {
		words, err := c.in.next()
		if err != nil {
			c.batch.answer(appendError(err))
			c.quit = true
		}
		if words != nil {
			c.handle(words)
			if !c.quit {
				continue
			}
		}
		if c.flush() != nil || c.quit || c.in.fill() != nil {
			return
		}
		c.received = time.Now()
		if c.readAhead != nil {
			c.received = c.readAhead.receivedAt()
		}
	}
}

// handle adds a command or its reply to the batch. A full batch is flushed first.
func (c *conn) handle(words [][]byte) {
	if c.batch.full() && !c.flushEarly() {
		return
	}
	name, args := lower(words[0]), words[1:]
	if c.tx != nil && !answers[name].connection {
		c.batch.answer(c.queue(name, args))
		return
	}
	err := c.add(&c.batch, name, args)
	if errors.Is(err, kv.ErrFull) && len(c.batch.starts) > 0 {
		if !c.flushEarly() {
			return
		}
		err = c.add(&c.batch, name, args)
	}
	if err != nil {
		c.batch.answer(c.refuse(name, err))
	}
}

// flushPending executes all earlier commands before one that must come after them. It reports whether to continue.
func (c *conn) flushPending() bool { return len(c.batch.starts) == 0 || c.flushEarly() }

// flushEarly flushes the batch although more commands are in the buffer. It reports whether to continue.
func (c *conn) flushEarly() bool {
	if c.flush() != nil {
		c.quit = true
	}
	return !c.quit
}

// flush executes the batch and writes all replies. It sets quit if later commands could be executed before an earlier
// one.
func (c *conn) flush() error {
	defer c.batch.reset()
	for done := 0; done < len(c.batch.starts); {
		results, err := c.do(c.batch.from(done))
		if err == nil && (len(results) == 0 || len(results) > len(c.batch.starts)-done) {
			err = fmt.Errorf("%w: got %d results for %d commands", kv.ErrMalformed, len(results), len(c.batch.starts)-done)
		}
		if err != nil {
			c.out = c.batch.renderError(c.out[:0], c.failed(err))
			break
		}
		done += len(results)
		c.out = c.batch.render(c.out[:0], results)
		if done < len(c.batch.starts) {
			if err := c.write(); err != nil {
				return err
			}
		}
	}
	c.out = c.batch.render(c.out, nil)
	return c.write()
}

// write writes the replies. It fails if the client does not read them within Config.Timeout.
func (c *conn) write() error {
	if len(c.out) == 0 {
		return nil
	}
	if err := c.nc.SetWriteDeadline(time.Now().Add(c.gw.cfg.Timeout)); err != nil {
		return err
	}
	_, err := c.nc.Write(c.out)
	c.out = c.out[:0]
	return err
}

// do executes an operation on the cluster. The timeout counts from the arrival of the operation's oldest command.
func (c *conn) do(op []byte, readOnly bool) ([]kv.Result, error) {
	ctx, cancel := context.WithDeadline(c.ctx, c.received.Add(c.gw.cfg.Timeout))
	defer cancel()
	if c.readAhead == nil {
		a := newReadAhead(c.nc, c.streamEnded)
		timer := time.AfterFunc(readAheadAfter, a.run)
		defer func() {
			if !timer.Stop() {
				c.readAhead, c.in.src = a, a
			}
		}()
	}
	if err := c.awaitOutcome(ctx); err != nil {
		return nil, err
	}
	data, err := c.gw.submit(ctx, op, readOnly)
	if err != nil {
		return nil, err
	}
	c.done, err = kv.AppendResults(c.done[:0], data)
	c.gw.stats.commands.Add(uint64(len(c.done)))
	return c.done, err
}

// submit sends an operation to the cluster, as a query if it can. All commands are one query, because separate ones
// could see different states, and a later command could then return an older value than an earlier one.
func (g *Gateway) submit(ctx context.Context, op []byte, readOnly bool) ([]byte, error) {
	if readOnly && g.cfg.Reader != nil {
		answer, err := g.cfg.Reader.Read(ctx, op)
		// The limit for a query is a few bytes below that for an operation.
		if !errors.Is(err, client.ErrNoQuery) && !errors.Is(err, client.ErrTooLarge) {
			g.stats.queries.Add(1)
			return answer, err
		}
	}
	g.stats.operations.Add(1)
	return g.cfg.Doer.Do(ctx, op)
}

// errPending is the error of a command that was not executed because an earlier one may still be.
var errPending = errors.New("the outcome of an earlier command on this connection is still unknown; retry later")

// awaitOutcome waits for the outcome of an unresolved operation.
func (c *conn) awaitOutcome(ctx context.Context) error {
	if c.unresolved == nil {
		return nil
	}
	_, err := c.gw.cfg.Doer.(Resolver).Resolve(ctx, c.unresolved)
	if _, unknown := errors.AsType[*client.UnknownOutcomeError](err); unknown && ctx.Err() != nil {
		return errPending
	}
	c.unresolved = nil // any other error also means that the operation can no longer be executed
	return nil
}

// failed returns the error message for an operation that failed. It sets quit if later commands could be executed
// before this operation.
func (c *conn) failed(err error) string {
	c.gw.stats.failed.Add(1)
	ours, _ := errors.AsType[*client.UnknownOutcomeError](err)
	replicas, _ := errors.AsType[*pbft.UnknownOutcomeError](err)
	code, what := "ERR", "not executed"
	if ours != nil || replicas != nil {
		what = "unknown outcome"
		if _, ok := c.gw.cfg.Doer.(Resolver); ok && ours != nil {
			c.unresolved = ours
		} else {
			c.quit = true
		}
	}
	switch {
	case errors.Is(err, client.ErrForgotten):
		what = "no result"
	case errors.Is(err, kv.ErrMalformed):
		what, c.quit = "unknown result", true // the cluster may run another version
	case errors.Is(err, client.ErrOverloaded), errors.Is(err, pbft.ErrOverloaded),
		errors.Is(err, client.ErrConnectionLimit), errors.Is(err, client.ErrSessionsFull):
		code = "BUSY"
	}
	return fmt.Sprintf("%s %s: %v", code, what, err)
}

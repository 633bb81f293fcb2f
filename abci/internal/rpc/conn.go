package rpc

import (
	"bytes"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// smallBytes is the size up to which a header, a body or a reply takes nothing from the pools, and so never waits.
	smallBytes = 16 << 10
	// requestPoolBytes bounds the larger requests of all connections. Further ones wait before they are read.
	requestPoolBytes = 32 << 20
	// replyPoolBytes bounds the larger replies of all connections. Further ones are replaced by an error.
	replyPoolBytes = 2 * ReplyBytesMax

	// lineBytes is about the memory that a line of a header takes beyond its text.
	lineBytes = 128
	// headerLinesMax bounds the lines of a header. net/http answers a longer one with status 431.
	headerLinesMax = 500
	// requestBytesMax is the share of a request with a large header, until its size is known.
	requestBytesMax = headerBytesMax + headerLinesMax*lineBytes + BodyBytesMax
)

var (
	errBodySize = Errorf(codeRequest, "the request is larger than %d bytes", BodyBytesMax)
	errNoMemory = Errorf(CodeUnavailable, "the server's memory for large requests and replies is in use; try again later")
)

// listener returns connections of type *conn, and has what they share.
type listener struct {
	net.Listener

	slots, sockets, requests, replies *pool
	began                             time.Time
	closed                            chan struct{}
	closing                           sync.Once
}

func newListener(l net.Listener, connections int) *listener {
	return &listener{
		Listener: l, slots: newPool(connections), requests: newPool(requestPoolBytes), replies: newPool(replyPoolBytes),
		sockets: newPool(connections / 2), began: time.Now(), closed: make(chan struct{}),
	}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: raw, shared: l, closed: make(chan struct{})}
	if !l.slots.await(c, 1, l.closed, nil) {
		c.interrupt()
		return nil, net.ErrClosed
	}
	return c, nil
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// conn is a client's connection, which has one request and one reply at a time.
type conn struct {
	net.Conn

	shared  *listener
	closed  chan struct{}
	closing sync.Once
	since   atomic.Int64 // when the server began to wait for the client, in ns after shared.began plus 1, or 0

	// Only the goroutine that serves the connection uses the fields below, except that net/http's background read gets
	// as far as inHeader.
	inHeader atomic.Bool
	header   int  // the memory of the last header
	hijacked bool // it is a WebSocket
	large    bool // the connection may have a share of the memory
}

// connKey is the key of the *conn in a request's context.
type connKey struct{}

// awaitClient says whether the server waits for the client from now on.
func (c *conn) awaitClient(waits bool) {
	if waits {
		c.since.Store(int64(time.Since(c.shared.began)) + 1)
	} else {
		c.since.Store(0)
	}
}

// waited returns for how long the server has been waiting for the client, or -1 if it is not.
func (c *conn) waited() time.Duration {
	if since := c.since.Load(); since > 0 {
		return time.Since(c.shared.began) - time.Duration(since-1)
	}
	return -1
}

// beginCall says that the server has written the previous reply of a batch, and now waits for its backend.
func (c *conn) beginCall() {
	c.awaitClient(false)
	if c.large {
		c.shared.replies.release(c)
	}
}

// finish gives back the memory of the last request and its reply.
func (c *conn) finish() {
	if c.large {
		c.shared.requests.release(c)
		c.shared.replies.release(c)
	}
	c.header = 0
	c.large = false
}

// leave gives back everything, once the connection is no longer served.
func (c *conn) leave() {
	c.finish()
	c.shared.sockets.release(c)
	c.shared.slots.release(c)
}

// interrupt closes the connection, from any goroutine.
func (c *conn) interrupt() {
	c.closing.Do(func() { close(c.closed) })
	_ = c.Conn.Close()
}

// Close implements net.Conn.
func (c *conn) Close() error { c.interrupt(); return nil }

// holdRequest waits until a request may take n bytes.
func (c *conn) holdRequest(n int) bool {
	c.large = true
	return c.shared.requests.await(c, min(n, requestBytesMax), c.closed, time.After(IdleTimeout))
}

// holdReply reports whether a reply may take n bytes.
func (c *conn) holdReply(n int) bool {
	if n <= smallBytes {
		return true
	}
	c.large = true
	return c.shared.replies.seize(c, n)
}

// Read implements net.Conn. It accounts for headers.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.inHeader.Load() {
		return n, err
	}
	c.header += n + bytes.Count(b[:n], []byte("\n"))*lineBytes
	if c.header > smallBytes && !c.large && !c.holdRequest(requestBytesMax) {
		c.interrupt()
		return 0, errNoMemory
	}
	return n, err
}

// readBody reads a body of a length, which is negative if it is not known.
func (c *conn) readBody(r io.Reader, length int64) ([]byte, error) {
	if length < 0 || length > BodyBytesMax {
		length = BodyBytesMax
	}
	body, err := io.ReadAll(io.LimitReader(r, smallBytes+1))
	if err == nil && len(body) > smallBytes {
		if !c.holdRequest(c.header + int(length)) {
			return nil, errNoMemory
		}
		body, err = io.ReadAll(io.LimitReader(io.MultiReader(bytes.NewReader(body), r), BodyBytesMax+1))
	}
	if len(body) > BodyBytesMax {
		return nil, errBodySize
	}
	if err != nil {
		return nil, Errorf(codeRequest, "read the request: %v", err)
	}
	if c.large && !c.holdRequest(c.header+len(body)) {
		return nil, errNoMemory
	}
	return body, nil
}

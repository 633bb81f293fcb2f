package httpgateway

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/origin"
)

const (
	// A header's lines are bounded too, because a short line takes many times its size in memory.
	headerBytesMax = 16 << 10
	headerLinesMax = 100
	// readBytesMax bounds how far net/http reads beyond a header or a body, and thus the error in counting a header.
	readBytesMax = 128
	// handshakeBytesMax bounds a TLS handshake with the first record after it. crypto/tls would buffer 256 KiB.
	handshakeBytesMax = 32 << 10
	// closingMax is the allowance for connections that have been evicted and are not closed yet.
	closingMax = 128
)

// Serve serves HTTP/1.1 on l, over TLS unless secure is nil. With TLS it also offers HTTP/2, unless secure.NextProtos
// has other protocols. It refuses a listener beyond loopback unless there are both TLS and Config.Authorize. When ctx
// ends or the gateway is closed, Serve answers the requests in flight and returns. It always closes l and the gateway.
// Requests have no TLS field, so let secure verify any client certificates.
func (g *Gateway) Serve(ctx context.Context, l net.Listener, secure *tls.Config) error {
	if !origin.Loopback(l.Addr().String()) && (secure == nil || g.cfg.Authorize == nil) {
		return errors.Join(fmt.Errorf("httpgateway: %s is not a loopback address, so it needs TLS and Config.Authorize", l.Addr()), l.Close(), g.Close())
	}
	bounded := &listener{l, g, secure, make(chan struct{}, g.connsMax)}
	server := &http.Server{
		Handler: g, ConnState: bounded.track, DisableGeneralOptionsHandler: true,
		ReadHeaderTimeout: patience, WriteTimeout: patience, IdleTimeout: 2 * time.Minute,
		ErrorLog: slog.NewLogLogger(g.cfg.Logger.Handler(), slog.LevelWarn),
	}
	if secure != nil {
		bounded.secure = g.offerHTTP2(server, secure)
	}
	defer context.AfterFunc(ctx, g.stop)()
	defer context.AfterFunc(g.running, func() { _ = l.Close() })()
	err := server.Serve(bounded)
	if g.running.Err() != nil {
		err = nil
	}
	err = errors.Join(err, g.Close())
	last, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if server.Shutdown(last) != nil {
		_ = server.Close()
	}
	return err
}

// listener bounds the open connections. Eviction keeps their number below the bound, so Accept never waits for long.
type listener struct {
	net.Listener
	g      *Gateway
	secure *tls.Config
	open   chan struct{} // a semaphore
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.open <- struct{}{}
	c := &conn{Conn: raw, socket: raw, g: l.g, raw: io.LimitedReader{R: raw, N: handshakeBytesMax}}
	if l.secure != nil {
		c.Conn = tls.Server(readThrough{raw, &c.raw}, l.secure)
		c.mayMultiplex = true
	}
	c.buffered = bufio.NewReader(c.Conn)
	c.claim.interrupt = func() {
		if m := c.http2.Load(); m != nil {
			m.abort()
			return
		}
		c.evicted.Store(true) // net/http may replace the deadline
		_ = raw.SetReadDeadline(time.Now())
		_ = raw.SetWriteDeadline(time.Now().Add(grace))
	}
	return c, nil
}

// track charges a connection while it waits for a header. An exchange then takes over.
func (l *listener) track(nc net.Conn, state http.ConnState) {
	c, size := nc.(*conn), 0
	m := c.http2.Load()
	switch {
	case m != nil && state != http.StateClosed:
		return // it charges itself
	case m != nil:
		m.retire()
	case state == http.StateNew || state == http.StateIdle:
		c.inHeader, c.reused = true, state == http.StateIdle
		c.bytes, c.lines, size = 0, 0, 1
	default:
		c.inHeader = false
	}
	l.g.waiting.charge(&c.claim, size)
	switch state {
	case http.StateNew:
		l.g.counts.connections.Add(1)
	case http.StateClosed:
		l.g.counts.connections.Add(-1)
		<-l.open
	}
}

type readThrough struct {
	net.Conn
	r io.Reader
}

// Read implements net.Conn.
func (c readThrough) Read(b []byte) (int, error) { return c.r.Read(b) }

// conn refuses headers that are too large or too slow, for which net/http would send no problem details.
type conn struct {
	net.Conn
	g        *Gateway
	socket   net.Conn
	raw      io.LimitedReader // below TLS
	buffered *bufio.Reader
	claim    claim
	evicted  atomic.Bool

	mayMultiplex bool                        // until the first read
	http2        atomic.Pointer[multiplexer] // nil for HTTP/1

	inHeader, reused bool
	bytes, lines     int
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (n int, err error) {
	if c.mayMultiplex && !c.evicted.Load() {
		c.mayMultiplex = false
		c.detectHTTP2()
	}
	err = os.ErrDeadlineExceeded
	if !c.evicted.Load() {
		n, err = c.buffered.Read(b[:min(len(b), readBytesMax)])
		c.raw.N = math.MaxInt64 // the handshake is over
	}
	if m := c.http2.Load(); m != nil {
		m.received(b[:n])
	}
	if !c.inHeader {
		return n, err
	}
	c.bytes += n
	c.lines += bytes.Count(b[:n], []byte("\n"))
	plain, _ := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case c.bytes > headerBytesMax+readBytesMax || c.lines > headerLinesMax+readBytesMax:
		c.refuse(c.Conn, headerTooLarge.with("the limits are %d bytes and %d lines", headerBytesMax, headerLinesMax))
	case (c.bytes > 0 || !c.reused) && errors.Is(err, os.ErrDeadlineExceeded):
		c.refuse(c.Conn, tooSlow.with("send the header within %v, or sooner while the gateway is crowded", patience))
	case plain.Conn != nil:
		c.refuse(plain.Conn, badRequest.with("this address speaks TLS; use https"))
	default:
		return n, err
	}
	return 0, io.EOF
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	if m := c.http2.Load(); m != nil {
		return m.write(b)
	}
	return c.Conn.Write(b)
}

// refuse sends a problem and ends the connection.
func (c *conn) refuse(to net.Conn, p *problem) {
	c.g.counts.problem(p)
	line := p.line()
	if c.evicted.Load() {
		_ = to.SetReadDeadline(time.Now().Add(linger))
	}
	_ = to.SetWriteDeadline(time.Now().Add(grace))
	fmt.Fprintf(to, "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s",
		p.Status, http.StatusText(p.Status), problemMedia, len(line), line)
	_, _ = io.Copy(io.Discard, to) // many clients read no response until they have sent everything
	c.inHeader = false
	c.evicted.Store(true) // so that net/http reads nothing that is still buffered
	_ = to.Close()
}

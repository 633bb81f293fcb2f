package httpgateway

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// requestsMax bounds the concurrent requests of one HTTP/2 connection, including its streams of events.
	requestsMax = 128
	// unhandledMax bounds the requests of one connection that have not reached the handler. One more closes it.
	unhandledMax = 2 * requestsMax
	// aheadMax bounds the frames that are read during one write, so that no replies pile up for a caller that does not
	// read.
	aheadMax = 64

	// These are from RFC 9113.
	preface          = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	frameHeaderBytes = 9
	headersFrame     = 1
)

type connKey struct{}

// offerHTTP2 lets a server speak HTTP/2, and returns the TLS configuration that announces it.
func offerHTTP2(server *http.Server, secure *tls.Config) *tls.Config {
	server.Protocols = new(http.Protocols)
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true) // conn hides TLS from net/http
	server.MaxHeaderBytes = headerBytesMax
	server.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams: requestsMax, MaxReadFrameSize: 16 << 10,
		MaxReceiveBufferPerConnection: 64 << 10, MaxReceiveBufferPerStream: 64 << 10,
		SendPingTimeout: patience, PingTimeout: patience, // a caller cannot answer in the middle of a header
	}
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	secure = secure.Clone()
	if len(secure.NextProtos) == 0 {
		secure.NextProtos = []string{"h2", "http/1.1", "http/1.0"}
	}
	return secure
}

// multiplexer applies the gateway's bounds to an HTTP/2 connection. net/http bounds each connection alone, and holds
// requests that the handler never sees, such as those that it refuses itself. So the connection takes a place among the
// waiting for each request that has not reached the handler, and at least one while no request is there.
type multiplexer struct {
	c       *conn
	writing chan struct{} // holds a value during a write
	ahead   atomic.Int64  // the frames since the last write began

	skip   int    // the bytes before the next frame
	header []byte // what has arrived of that frame's header

	mu                  sync.Mutex
	unhandled, handling int
	closed              bool
}

// detectHTTP2 goes by the connection's first bytes, as net/http does. An error recurs at the next read.
func (c *conn) detectHTTP2() {
	for n := 1; n <= len(preface); n++ {
		first, _ := c.buffered.Peek(n)
		if string(first) != preface[:n] {
			return
		}
	}
	c.inHeader = false
	c.http2.Store(&multiplexer{c: c, writing: make(chan struct{}, 1), skip: len(preface)})
}

// multiplexerOf returns nil unless Serve has received the request over HTTP/2.
func multiplexerOf(r *http.Request) *multiplexer {
	if c, ok := r.Context().Value(connKey{}).(*conn); ok {
		return c.http2.Load()
	}
	return nil
}

// received counts the requests that begin in b.
func (m *multiplexer) received(b []byte) {
	for len(b) > m.skip {
		m.header = append(m.header, b[m.skip])
		b = b[m.skip+1:]
		m.skip = 0
		if len(m.header) < frameHeaderBytes {
			continue
		}
		if m.ahead.Add(1) > aheadMax {
			m.writing <- struct{}{}
			<-m.writing
		}
		if m.header[3] == headersFrame {
			m.count(1, 0)
		}
		m.skip = int(m.header[0])<<16 | int(m.header[1])<<8 | int(m.header[2])
		m.header = m.header[:0]
	}
	m.skip -= len(b)
}

// write has its own deadline, because that of a request cannot interrupt a write to the connection.
func (m *multiplexer) write(b []byte) (int, error) {
	m.writing <- struct{}{}
	defer func() { <-m.writing }()
	m.ahead.Store(0)
	_ = m.c.SetWriteDeadline(time.Now().Add(patience))
	n, err := m.c.Conn.Write(b)
	if err != nil {
		m.abort()
	}
	return n, err
}

// enter records that a request has reached the handler, whose exchange has its own claims until leave.
func (m *multiplexer) enter() { m.count(-1, 1) }

func (m *multiplexer) leave() { m.count(0, -1) }

func (m *multiplexer) count(unhandled, handling int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unhandled += unhandled
	m.handling += handling
	switch {
	case m.closed:
	case m.unhandled > unhandledMax:
		m.abort()
	case m.handling == 0:
		m.c.g.waiting.charge(&m.c.claim, max(m.unhandled, 1))
	default:
		m.c.g.waiting.charge(&m.c.claim, m.unhandled)
	}
}

// abort ends the connection at once, which is the only certain way to free what one of its requests holds.
func (m *multiplexer) abort() {
	m.c.evicted.Store(true)
	_ = m.c.socket.Close()
}

// retire keeps the handlers that outlast the connection from charging it again.
func (m *multiplexer) retire() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
}

package httpgateway

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// requestsMax bounds the concurrent requests of one HTTP/2 connection. It leaves 128 for calls even if the
	// connection has all streams of events that the default allows.
	requestsMax = defaultStreamsMax + 128
	// windowBytes bounds the unread bytes of a request's body. The budgets bound the requests, so the connection's window
	// is large enough for all of them, and no request waits for another.
	windowBytes = 64 << 10
	// displacedBytes is what a displaced request counts without its result, so that waitingMax of them fill the budget.
	displacedBytes = bufferedMax / waitingMax
	// unhandledMax bounds the requests of one connection that have not reached the handler. One more closes it.
	unhandledMax = 2 * requestsMax
	// burstMax is the number of such requests beyond which the connection gives way to other goroutines.
	burstMax = 4
	// aheadMax bounds the frames that are read during one write, so that no replies pile up for a caller that does not
	// read.
	aheadMax = 64

	// These are from RFC 9113.
	preface          = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	frameHeaderBytes = 9
	headersFrame     = 1
	streamIDMask     = 1<<31 - 1
	requestsSetting  = 3 // SETTINGS_MAX_CONCURRENT_STREAMS
)

type connKey struct{}

// handlersMax is the limit of concurrent requests that net/http is given, although callers are told requestsMax. net/http
// applies it to handlers too, which outlast canceled requests. It queues further requests, and silently drops those that
// are canceled there, so they would count as unhandled permanently. The margin keeps that queue empty.
func (g *Gateway) handlersMax() int { return 2*requestsMax + cap(g.calls.held) }

// offerHTTP2 lets a server speak HTTP/2, and returns the TLS configuration that announces it.
func (g *Gateway) offerHTTP2(server *http.Server, secure *tls.Config) *tls.Config {
	server.Protocols = new(http.Protocols)
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true) // conn hides TLS from net/http
	server.MaxHeaderBytes = headerBytesMax
	server.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams: g.handlersMax(), MaxReadFrameSize: 16 << 10,
		MaxReceiveBufferPerConnection: requestsMax * windowBytes, MaxReceiveBufferPerStream: windowBytes,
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
	greeted bool          // the settings have been written; writing guards it

	skip   int    // the bytes before the next frame
	header []byte // what has arrived of that frame's header

	newest    atomic.Uint32 // the highest id of a request
	displaced atomic.Int64  // the evicted requests among handling; an eviction cannot take mu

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
		id := binary.BigEndian.Uint32(m.header[5:]) & streamIDMask
		if m.header[3] == headersFrame && id > m.newest.Load() { // trailers have the id of an earlier request
			m.begin(id)
		}
		m.skip = int(m.header[0])<<16 | int(m.header[1])<<8 | int(m.header[2])
		m.header = m.header[:0]
	}
	m.skip -= len(b)
}

// begin counts a new request. In a burst it lets the handlers run, which take over the connection's places. Otherwise
// other connections could evict this one with all those requests.
func (m *multiplexer) begin(id uint32) {
	unhandled := m.count(1, 0)
	m.newest.Store(id) // after the count, so that leaveDisplaced notices one of the two
	if unhandled > burstMax {
		runtime.Gosched()
	}
}

// write has its own deadline, because that of a request cannot interrupt a write to the connection.
func (m *multiplexer) write(b []byte) (int, error) {
	m.writing <- struct{}{}
	defer func() { <-m.writing }()
	m.ahead.Store(0)
	if !m.greeted {
		m.greeted = true
		b = bytes.Replace(b, encodeRequestsSetting(m.c.g.handlersMax()), encodeRequestsSetting(requestsMax), 1)
	}
	_ = m.c.SetWriteDeadline(time.Now().Add(patience))
	n, err := m.c.Conn.Write(b)
	if err != nil {
		m.abort()
	}
	return n, err
}

func encodeRequestsSetting(limit int) []byte {
	return binary.BigEndian.AppendUint32([]byte{0, requestsSetting}, uint32(limit))
}

// enter records that a request has reached the handler. Its exchange has its own claims, which it must release before
// it calls leave.
//
// An eviction displaces that request alone. But net/http cannot end a request while the connection's writes are blocked,
// so the connection is aborted if the request lasts, or if it is the oldest of too many that are displaced.
func (m *multiplexer) enter(x *exchange) (leave func()) {
	var (
		once    sync.Once // each of the exchange's claims can be evicted
		overdue *time.Timer
		remains = claim{interrupt: m.abort}
	)
	interrupt := x.place.interrupt
	x.place.interrupt = func() {
		once.Do(func() {
			m.displaced.Add(1)
			overdue = time.AfterFunc(2*grace, m.abort)
			x.g.displaced.charge(&remains, displacedBytes+int(x.resultBytes.Load()))
		})
		interrupt()
		x.discardBody()
	}
	m.count(-1, 1)
	return func() {
		if overdue == nil {
			m.count(0, -1)
			return
		}
		overdue.Stop()
		x.g.displaced.charge(&remains, 0)
		m.leaveDisplaced()
	}
}

// leaveDisplaced closes the connection if its last request was displaced. A place for the idle connection would displace
// the next caller, whose connection would do the same, until none is left.
func (m *multiplexer) leaveDisplaced() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.displaced.Add(-1)
	m.handling--
	if m.handling > 0 || m.unhandled > 0 {
		return
	}
	newest := m.newest.Load()
	time.AfterFunc(linger, func() { // net/http has yet to end the response
		if m.newest.Load() == newest {
			m.abort()
		}
	})
}

// onlyDisplaced reports whether all requests of the connection are displaced.
func (m *multiplexer) onlyDisplaced() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unhandled == 0 && m.handling == int(m.displaced.Load())
}

// count changes the numbers of requests, and returns how many have not reached the handler.
func (m *multiplexer) count(unhandled, handling int) int {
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
	return m.unhandled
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

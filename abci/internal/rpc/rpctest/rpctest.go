// Package rpctest lets tests run HTTP servers in the virtual time of testing/synctest.
package rpctest

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

// Listener is a net.Listener whose connections are pipes. It has no backlog, so Dial waits for Accept.
type Listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// Listen returns a new listener.
func Listen() *Listener { return &Listener{conns: make(chan net.Conn), closed: make(chan struct{})} }

// Dial connects to the listener. It has the signature of http.Transport.DialContext, and ignores the address.
func (l *Listener) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case l.conns <- far:
		return near, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// DialSocket opens a WebSocket that answers pings in the background. Unlike TCP, a pipe has no buffer, so a reader that
// wrote the pong itself would deadlock with a server that is writing a reply.
func (l *Listener) DialSocket(header http.Header) (*websocket.Conn, *http.Response, error) {
	ws, res, err := (&websocket.Dialer{NetDialContext: l.Dial}).Dial("ws://pipe/websocket", header)
	if err != nil {
		return nil, res, err
	}
	ws.SetPingHandler(func(data string) error {
		go func() { _ = ws.WriteControl(websocket.PongMessage, []byte(data), time.Time{}) }()
		return nil
	})
	return ws, res, nil
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "pipe"} }

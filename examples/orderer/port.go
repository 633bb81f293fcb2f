package main

import (
	"context"
	"errors"
	"io"
	"net"
	"time"
)

const (
	// tlsHandshake is the first byte of each connection for consensus. The gRPC clients begin with "PRI * HTTP/2.0".
	tlsHandshake = 0x16
	// waitingMax bounds the connections that no listener has accepted yet. One more closes the oldest.
	waitingMax = 1024
	// waitingTime is how long such a connection may wait.
	waitingTime = 3 * time.Second
)

// A port divides the connections of one socket between consensus and gRPC, by their first byte.
type port struct {
	ctx             context.Context // ends when the socket is closed
	addr            net.Addr
	consensus, grpc chan net.Conn
}

// share accepts the connections of socket until the caller closes it.
func share(socket net.Listener) *port {
	ctx, cancel := context.WithCancel(context.Background())
	p := &port{ctx: ctx, addr: socket.Addr(), consensus: make(chan net.Conn), grpc: make(chan net.Conn)}
	go func() {
		defer cancel()
		p.accept(socket)
	}()
	return p
}

func (p *port) accept(socket net.Listener) {
	waiting := make(chan context.CancelFunc, waitingMax)
	for {
		conn, err := socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(50 * time.Millisecond) // the process may have run out of descriptors
			continue
		}
		if len(waiting) == waitingMax {
			cancelOldest := <-waiting
			cancelOldest()
		}
		ctx, cancel := context.WithTimeout(p.ctx, waitingTime)
		waiting <- cancel
		go p.route(ctx, conn)
	}
}

// route hands conn to the listener that its first byte selects, or closes it when ctx ends.
func (p *port) route(ctx context.Context, conn net.Conn) {
	keep := context.AfterFunc(ctx, func() { conn.Close() })
	first := make([]byte, 1)
	_, err := io.ReadFull(conn, first)
	if !keep() || err != nil {
		conn.Close()
		return
	}
	side := p.grpc
	if first[0] == tlsHandshake {
		side = p.consensus
	}
	select {
	case side <- &replayed{Conn: conn, first: first}:
	case <-ctx.Done():
		conn.Close()
	}
}

// replayed gives back the byte that route has read.
type replayed struct {
	net.Conn
	first []byte
}

func (r *replayed) Read(b []byte) (int, error) {
	if len(r.first) == 0 {
		return r.Conn.Read(b)
	}
	n := copy(b, r.first)
	r.first = r.first[n:]
	return n, nil
}

// NetConn lets package tcp set the socket's options. Without them, votes would wait behind buffered blocks.
func (r *replayed) NetConn() net.Conn { return r.Conn }

// listen returns a listener for one side of the port. Closing it leaves the port open, so a replica can restart while
// the gRPC server goes on.
func (p *port) listen(side chan net.Conn) net.Listener {
	ctx, cancel := context.WithCancel(p.ctx)
	return &listener{ctx: ctx, cancel: cancel, addr: p.addr, conns: side}
}

type listener struct {
	ctx    context.Context
	cancel context.CancelFunc
	addr   net.Addr
	conns  chan net.Conn
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.cancel()
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }

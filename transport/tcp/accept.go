package tcp

import (
	"context"
	"errors"
	"net"
	"runtime"
	"time"

	"github.com/twothirds-bft/twothirds/transport"
)

// accept accepts connections until the endpoint is closed. After an error of the listener, such as a shortage of file
// descriptors, it pauses and tries again.
func (e *Endpoint) accept() {
	retry := backoff{min: 5 * time.Millisecond, max: e.cfg.BackoffMax}
	for {
		raw, err := e.cfg.Listener.Accept()
		if e.ctx.Err() != nil {
			if err == nil {
				_ = raw.Close()
			}
			return
		}
		if err != nil {
			retry.wait(e.ctx)
			continue
		}
		retry.reset()
		a := &pendingConn{raw: raw, source: sourceOf(raw), evicted: make(chan struct{})}
		e.awaitingHello.add(a)
		e.running.Go(func() { e.serveAccepted(a) })
		runtime.Gosched() // in a burst, let the connection read its first message before later connections evict it
	}
}

// serveAccepted authenticates an accepted connection and starts its link.
func (e *Endpoint) serveAccepted(a *pendingConn) {
	l, err := e.authenticate(a)
	if err != nil {
		_ = a.raw.Close()
		if e.ctx.Err() == nil && !errors.Is(err, errProbe) {
			e.table.Refused.Add(reasonOf(err), 1)
		}
		return
	}
	l.serve()
}

// authenticate runs the handshake of an accepted connection in its lane, and admits or refuses it. The deadline
// restarts when the handshake begins, so the time spent waiting in the lane does not count.
func (e *Endpoint) authenticate(a *pendingConn) (*link, error) {
	stop := context.AfterFunc(e.ctx, func() { _ = a.raw.Close() })
	defer stop()
	var (
		active *lane
		conn   net.Conn
		key    transport.Peer
		cancel = func() {}
	)
	defer func() {
		cancel()
		a.stage.remove(a)
		if active != nil {
			<-active.permits
			active.ended.Raise()
		}
	}()
	s := newSocket(a.raw)
	err := e.configure(a.raw)
	if err == nil {
		conn, key, err = e.identity.accept(s, func(protocols []string) (signFunc, error) {
			if e.prober.arrived(protocols) {
				return nil, errProbe
			}
			var queued context.Context
			queued, cancel = context.WithTimeout(e.ctx, e.cfg.queueTimeout())
			l := e.laneOf(protocols)
			if err := l.begin(queued, a, e.cfg.HandshakeTimeout/3); err != nil {
				return nil, err
			}
			sign := func(msg []byte) ([]byte, error) { return e.signAccepted(queued, l, a, msg) }
			active, s.permits = l, l.permits
			return sign, e.restartDeadline(a.raw)
		})
	}
	switch {
	case !a.stage.holds(a):
		return nil, transport.ReasonPending
	case err != nil:
		return nil, handshakeError(err)
	}
	l, err := e.admit(key, conn, a)
	if why := reasonOf(err); why != 0 {
		_, _ = conn.Write(closeFrame(why))
		e.introduce(conn, key, why, true)
	}
	return l, err
}

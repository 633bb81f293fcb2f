package network

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"
)

// Relay forwards TCP connections under Conditions. A cut holds data until it ends, as TCP's retransmissions would.
// Bandwidth counts only payload. Its methods are safe for concurrent use.
//
// One relay can serve all ends. If each host has its own, a connection must pass the relays of both its hosts for their
// bandwidths to be shared. Host h then sets Conditions.At(h), dials through Forward(loopback, h, peer, the peer's
// public address), and accepts through Forward(its public address, Outside, h, its replica's address).
type Relay struct {
	// Late, if set before the first Forward, returns the delay of this many bytes on a link with the given delay.
	Late func(delay time.Duration, bytes int) time.Duration

	shaper
	changed *sync.Cond // on mu: the conditions have changed, or a context is done
	start   time.Time
	ctx     context.Context // done after Close
	cancel  context.CancelFunc
	running sync.WaitGroup
}

const (
	// These limit the size and number of the pieces in flight in one direction of a connection. A faster sender blocks,
	// as it would on a full receive window.
	pieceBytes = 16 << 10
	piecesMax  = 2048

	// readAhead is how much transmission time a connection may reserve, so that a late timer leaves no wire idle.
	readAhead = 10 * time.Millisecond
	// receiveBytes bounds the kernel's buffer, which would otherwise hide a narrow link from the sender for megabytes.
	receiveBytes = 128 << 10
	// connectTimeout closes the connection attempts that pile up during a long cut.
	connectTimeout = time.Minute
)

// NewRelay returns a relay with perfect links and no listeners.
func NewRelay() *Relay {
	r := &Relay{start: time.Now()}
	r.changed = sync.NewCond(&r.mu)
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Set replaces the conditions with a copy of c, also for open connections. It refuses packet loss.
func (r *Relay) Set(c Conditions) error {
	if slices.ContainsFunc(slices.Concat(c.Links...), func(l Link) bool { return l.Loss > 0 }) {
		return errors.New("a TCP relay cannot lose packets; use network namespaces")
	}
	defer r.wake()
	return r.shaper.Set(c)
}

func (r *Relay) wake() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changed.Broadcast()
}

// Forward listens on an address such as "127.0.0.1:0" for connections from one end to another, and forwards them to
// target, which need not be listening yet. It returns the address on which it listens.
func (r *Relay) Forward(listen string, from, to int, target string) (string, error) {
	return r.forward(listen, path{from, to}, func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", target)
	})
}

func (r *Relay) forward(listen string, p path, dial func(context.Context) (net.Conn, error)) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return "", net.ErrClosed
	}
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return "", err
	}
	r.running.Go(func() {
		<-r.ctx.Done()
		_ = l.Close()
	})
	r.running.Go(func() {
		for r.ctx.Err() == nil {
			if near, err := l.Accept(); err == nil {
				r.running.Go(func() { r.serve(near, p, dial) })
			} else {
				sleep(r.ctx, 10*time.Millisecond) // a lack of descriptors must not cut the link permanently
			}
		}
	})
	return l.Addr().String(), nil
}

// Close closes all listeners and connections, and waits for them. It always returns nil.
func (r *Relay) Close() error {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.running.Wait()
	return nil
}

// serve forwards one connection until both directions have ended.
func (r *Relay) serve(near net.Conn, there path, dial func(context.Context) (net.Conn, error)) {
	defer r.adopt(near)()
	back := path{there.to, there.from}
	ctx, cancel := context.WithTimeout(r.ctx, connectTimeout)
	defer cancel()
	for _, p := range []path{there, back} { // TCP's handshake
		if _, due := r.schedule(p, 0); !r.arrive(ctx, p, due) {
			return
		}
	}
	far, err := dial(ctx)
	if err != nil {
		return
	}
	defer r.adopt(far)()
	var both sync.WaitGroup
	both.Go(func() { r.carry(far, near, there) })
	r.carry(near, far, back)
	both.Wait()
}

// adopt closes a connection when the relay closes or when the result is called.
func (r *Relay) adopt(c net.Conn) (release func()) {
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetReadBuffer(receiveBytes)
	}
	stop := context.AfterFunc(r.ctx, func() { _ = c.Close() })
	return func() {
		stop()
		_ = c.Close()
	}
}

// piece is the data of one read. The last piece of a stream may be empty.
type piece struct {
	due  time.Time
	data *[pieceBytes]byte
	size int
}

var buffers = sync.Pool{New: func() any { return new([pieceBytes]byte) }}

// carry forwards one direction of a connection, and then closes the receiver's side.
func (r *Relay) carry(to, from net.Conn, p path) {
	pieces := make(chan piece, piecesMax)
	writing := make(chan struct{}, 1) // full while a piece is being delivered
	go func() {
		defer close(pieces)
		for {
			writing <- struct{}{} // a blocked delivery pushes back on the sender
			<-writing
			b := buffers.Get().(*[pieceBytes]byte)
			n, err := from.Read(b[:r.readSize(p)])
			sent, due := r.schedule(p, n)
			pieces <- piece{due, b, n}
			if err != nil {
				return
			}
			sleep(r.ctx, time.Until(sent)-readAhead)
		}
	}()
	ok := true // once it is false, the rest is discarded until the other direction closes the sender's side
	for next := range pieces {
		if ok = ok && sleep(r.ctx, time.Until(next.due)); ok {
			writing <- struct{}{}
			if ok = r.arrive(r.ctx, p, next.due); ok && next.size > 0 {
				_, err := to.Write(next.data[:next.size])
				ok = err == nil
			}
			<-writing
		}
		buffers.Put(next.data)
	}
	_ = to.Close()
}

func (r *Relay) readSize(p path) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return min(r.burst(p), pieceBytes)
}

// schedule returns when data that is read now has been transmitted, and when it arrives. It reserves the receiver's
// wire together with the sender's, because a relay cannot slow a sender down by dropping its data later.
func (r *Relay) schedule(p path, bytes int) (sent, due time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, delay := time.Since(r.start), r.offer(p, 1).Delay
	if r.Late != nil {
		delay = r.Late(delay, bytes)
	}
	sent = r.start.Add(max(
		r.up.at(p.from).transmit(now, bytes, r.conditions.bandwidth(p.from)),
		r.down.at(p.to).transmit(now, bytes, r.conditions.bandwidth(p.to))))
	return sent, sent.Add(delay)
}

// arrive waits until due, and then for as long as the link is cut. It returns false if ctx is done.
func (r *Relay) arrive(ctx context.Context, p path, due time.Time) bool {
	sleep(ctx, time.Until(due))
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.conditions.Link(p.from, p.to).Cut {
		r.counts.at(p).Cut++
		defer context.AfterFunc(ctx, r.wake)()
	}
	for r.conditions.Link(p.from, p.to).Cut && ctx.Err() == nil {
		r.changed.Wait()
	}
	return ctx.Err() == nil
}

// sleep returns false if ctx is done before the time has passed.
func sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

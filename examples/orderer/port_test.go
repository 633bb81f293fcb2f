package main

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/nettest"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

func newSocket(t testing.TB) net.Listener {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { socket.Close() })
	return socket
}

func dialWith(t *testing.T, p *port, first ...byte) net.Conn {
	conn, err := net.Dial("tcp", p.addr.String())
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	_, err = conn.Write(first)
	require.NoError(t, err)
	return conn
}

// acceptWith accepts a connection, and reads the first byte again.
func acceptWith(t *testing.T, l net.Listener, first byte) net.Conn {
	conn, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	got := make([]byte, 1)
	_, err = io.ReadFull(conn, got)
	require.NoError(t, err)
	require.Equal(t, first, got[0])
	return conn
}

func TestPortRoutesByTheFirstByte(t *testing.T) {
	p := share(newSocket(t))
	dialWith(t, p, 'P')
	dialWith(t, p, tlsHandshake)

	require.NoError(t, p.listen(p.consensus).Close()) // as when a replica restarts
	conn := acceptWith(t, p.listen(p.consensus), tlsHandshake)
	acceptWith(t, p.listen(p.grpc), 'P')

	require.IsType(t, &net.TCPConn{}, conn.(interface{ NetConn() net.Conn }).NetConn())
}

func TestPortBoundsSilentConnections(t *testing.T) {
	p := share(newSocket(t))
	oldest := dialWith(t, p, 'P') // nobody accepts it yet
	for range waitingMax - 1 {
		dialWith(t, p)
	}

	dialWith(t, p, tlsHandshake)
	acceptWith(t, p.listen(p.consensus), tlsHandshake)

	newest := dialWith(t, p, 'G')
	acceptWith(t, p.listen(p.grpc), 'G')
	_, err := oldest.Read(make([]byte, 1))
	require.Error(t, err)
	require.NoError(t, newest.Close())
}

func TestPortConn(t *testing.T) {
	longtest.Slow(t)
	for _, subject := range []string{"accepted", "dialled"} {
		t.Run(subject, func(t *testing.T) {
			p := share(newSocket(t))
			nettest.TestConn(t, func() (a, b net.Conn, stop func(), err error) {
				b = dialWith(t, p, tlsHandshake)
				a = acceptWith(t, p.listen(p.consensus), tlsHandshake)
				if subject == "dialled" {
					a, b = b, a
				}
				return a, b, func() { _ = errors.Join(a.Close(), b.Close()) }, nil
			})
		})
	}
}

func TestPortTransport(t *testing.T) {
	longtest.Slow(t)
	transporttest.Run(t, func(*testing.T) transporttest.Fabric {
		return &fabric{ports: map[transport.Peer]string{}, cut: map[pair]bool{}, conns: map[pair][]net.Conn{}}
	})
}

type pair struct{ dialler, target transport.Peer }

// A fabric gives each member a shared port. A member's address is its key, which dial resolves.
type fabric struct {
	mu         sync.Mutex
	ports      map[transport.Peer]string
	redirected bool
	cut        map[pair]bool
	conns      map[pair][]net.Conn
}

func addresses(members []transport.Peer) map[transport.Peer]string {
	byKey := map[transport.Peer]string{}
	for _, key := range members {
		byKey[key] = hex.EncodeToString(key[:])
	}
	return byKey
}

func (f *fabric) Join(t *testing.T, s transporttest.Spec) transport.Endpoint {
	self := transporttest.PeerOf(s.Key)
	cfg := tcp.Config{
		Config: s.Config, Key: s.Key, BackoffMin: 5 * time.Millisecond, BackoffMax: 100 * time.Millisecond,
		PingInterval: 50 * time.Millisecond, IdleTimeout: time.Minute, WriteTimeout: time.Minute,
	}
	cfg.Members = addresses(s.Members)
	cfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
		key, err := hex.DecodeString(address)
		if err != nil {
			return nil, err
		}
		return f.dial(ctx, pair{self, transport.Peer(key)}, s.DialOnly)
	}
	if !s.DialOnly {
		p := share(newSocket(t))
		cfg.Listener = p.listen(p.consensus)
		f.mu.Lock()
		f.ports[self] = p.addr.String()
		f.mu.Unlock()
	}
	e, err := tcp.New(cfg)
	require.NoError(t, err)
	return e
}

// dial lets only the smaller of two members' keys through, because the suite counts links and crossing dials add some.
func (f *fabric) dial(ctx context.Context, p pair, client bool) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	crossing := !client && !f.redirected && bytes.Compare(p.dialler[:], p.target[:]) > 0
	if crossing || f.cut[p] {
		return nil, errors.New("no route")
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", f.ports[p.target])
	if err == nil {
		f.conns[p] = append(f.conns[p], conn)
	}
	return conn, err
}

func (f *fabric) Cut(a, b transport.Peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range []pair{{a, b}, {b, a}} {
		f.cut[p] = true
		for _, conn := range f.conns[p] {
			conn.Close()
		}
	}
}

func (f *fabric) Heal(a, b transport.Peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cut[pair{a, b}], f.cut[pair{b, a}] = false, false
}

func (*fabric) SetMembers(t *testing.T, e transport.Endpoint, _ transport.Peer, members []transport.Peer) {
	require.NoError(t, e.(*tcp.Endpoint).SetMembers(addresses(members)))
}

var _ transporttest.Redirector = (*fabric)(nil)

func (f *fabric) Redirect(member, impostor transport.Peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ports[member], f.redirected = f.ports[impostor], true
}

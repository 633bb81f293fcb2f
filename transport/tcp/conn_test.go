package tcp

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// wrappingListener wraps each connection that it accepts, and has any address.
type wrappingListener struct {
	net.Listener
	addr net.Addr
	wrap func(net.Conn) net.Conn
}

func (l wrappingListener) Addr() net.Addr { return l.addr }

func (l wrappingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.wrap(conn), nil
}

// dialTo returns a Dial that connects to a listener, whatever address it is given, and wraps the connection.
func dialTo(l net.Listener, wrap func(net.Conn) net.Conn) dialFunc {
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, l.Addr().String())
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	}
}

// dialling returns the configuration of a client that reaches the victim through dial. Its address for the victim has no
// port, so that no other dialler could use it.
func dialling(key ed25519.PrivateKey, dial dialFunc) Config {
	cfg := testConfig()
	cfg.Key, cfg.Handler, cfg.Dial = key, ignoreFrames, dial
	cfg.Members = map[transport.Peer]string{transporttest.PeerOf(victim): "victim"}
	return cfg
}

// newAdaptedFixture links the friend to the victim over connections that are wrapped at both ends. It also returns the
// victim's Dial, which leads to the victim itself.
func newAdaptedFixture(t *testing.T, addr net.Addr, wrap func(net.Conn) net.Conn) (*fixture, dialFunc) {
	s, port := &fixture{t: t}, listen(t)
	dial := dialTo(port, wrap)
	cfg := dialling(victim, dial)
	cfg.Listener = wrappingListener{port, addr, wrap}
	cfg.Members[transporttest.PeerOf(friend)] = ""
	cfg.BackoffMin, cfg.BackoffMax = time.Hour, time.Hour // only the friend dials
	cfg.Handler = func(transport.Peer, []byte) { s.heard.Add(1) }
	s.victim = s.start(cfg)

	cfg = dialling(friend, dial)
	cfg.Listener = listen(t)
	s.friend = s.start(cfg)
	s.requireServing()
	return s, dial
}

// addressed is a connection with any address at both ends.
type addressed struct {
	net.Conn
	addr net.Addr
}

func (c addressed) LocalAddr() net.Addr  { return c.addr }
func (c addressed) RemoteAddr() net.Addr { return c.addr }

// namedAddr is an address whose String panics on a nil pointer.
type namedAddr struct{ name string }

func (*namedAddr) Network() string  { return "named" }
func (a *namedAddr) String() string { return a.name }

// Members, clients and the probe all use Dial, and none depends on the addresses of a connection or of the listener.
func TestAdaptersWithAnyAddress(t *testing.T) {
	for name, c := range map[string]struct {
		addr  net.Addr
		shown string
	}{
		"nil":         {nil, "victim"},
		"empty":       {&namedAddr{}, "victim"},
		"name":        {&namedAddr{"stream 7"}, "stream 7"},
		"no port":     {&net.IPAddr{IP: net.IPv6loopback}, "::1"},
		"no IP":       {&net.TCPAddr{}, ":0"},
		"nil pointer": {(*namedAddr)(nil), "<nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			wrap := func(conn net.Conn) net.Conn { return addressed{conn, c.addr} }
			s, dial := newAdaptedFixture(t, c.addr, wrap)
			require.Equal(t, c.shown, s.friend.Links()[0].Addr)
			require.Equal(t, c.addr, s.victim.Addr())
			s.eventually(func() bool { return s.victim.Reachable() == nil }, "the probe arrives")

			client := s.start(dialling(attacker, dial))
			s.eventually(func() bool { return s.victim.Send(client.self, transport.Frame{Data: []byte("reply")}) }, "a client is linked")
			s.eventually(func() bool { return client.Links()[0].FramesIn == 1 }, "its reply arrives")

			cfg := dialling(larger, dial)
			cfg.Listener = listen(t)
			cfg.Members = map[transport.Peer]string{transporttest.PeerOf(larger): "victim"}
			misled := s.start(cfg)
			want := "a connection to " + c.shown + " has not arrived here"
			s.eventually(func() bool { return strings.Contains(fmt.Sprint(misled.Reachable()), want) }, "a lost probe is reported")
		})
	}
}

// Dial gets a member's address or its override unchanged, and a context that ends when Dial returns.
func TestArgumentsOfDial(t *testing.T) {
	for _, c := range []struct{ address, override, want string }{{"a", "", "a"}, {"a", "b", "b"}, {"", "", ""}} {
		var first atomic.Pointer[context.Context]
		refusal := errors.New("the proxy refuses")
		cfg := dialling(friend, func(ctx context.Context, network, address string) (net.Conn, error) {
			assert.Equal(t, "tcp", network)
			assert.Equal(t, c.want, address)
			first.CompareAndSwap(nil, &ctx)
			return nil, refusal
		})
		cfg.Members[transporttest.PeerOf(victim)] = c.address
		cfg.Override = func(transport.Peer) string { return c.override }

		err := firstError(t, cfg)

		require.ErrorIs(t, err, transport.ReasonDial)
		require.ErrorIs(t, err, refusal)
		require.ErrorIs(t, (*first.Load()).Err(), context.Canceled)
	}
}

// firstError starts an endpoint with one member, and returns why a dial to that member has failed.
func firstError(t *testing.T, cfg Config) error {
	e := (&fixture{t: t}).start(cfg)
	require.True(t, assertEventually(func() bool { return e.Links()[0].LastErr != nil }), "the dial fails")
	return e.Links()[0].LastErr
}

func TestDialReturnsNothing(t *testing.T) {
	cfg := dialling(friend, func(context.Context, string, string) (net.Conn, error) { return nil, nil })
	require.ErrorIs(t, firstError(t, cfg), errNoConnection)
}

// timeless is a connection without deadlines, such as a channel of SSH.
type timeless struct{ net.Conn }

func (timeless) SetDeadline(time.Time) error { return errors.ErrUnsupported }

// ReasonHandshake would make a replica tell its operator that the other end is not a replica.
func TestConnectionWithoutDeadlines(t *testing.T) {
	near, far := net.Pipe()
	cfg := dialling(friend, func(context.Context, string, string) (net.Conn, error) { return timeless{near}, nil })

	err := firstError(t, cfg)

	require.ErrorIs(t, err, errors.ErrUnsupported)
	require.Equal(t, transport.ReasonDial, reasonOf(err))
	require.ErrorIs(t, far.SetDeadline(time.Time{}), io.ErrClosedPipe, "the connection is closed")
}

func TestDialTimeoutEndsDial(t *testing.T) {
	cfg := dialling(friend, func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	cfg.DialTimeout = time.Millisecond
	require.ErrorIs(t, firstError(t, cfg), context.DeadlineExceeded)
}

// Close ends a dial to a member and that of the probe, and waits for both.
func TestCloseEndsDial(t *testing.T) {
	var running atomic.Int64
	cfg := dialling(friend, func(ctx context.Context, _, _ string) (net.Conn, error) {
		running.Add(1)
		defer running.Add(-1)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	cfg.Listener, cfg.DialTimeout = listen(t), time.Hour
	cfg.Members[transporttest.PeerOf(friend)] = "friend"
	e := (&fixture{t: t}).start(cfg)
	require.Error(t, e.Reachable())
	require.True(t, assertEventually(func() bool { return running.Load() == 2 }), "both dials begin")

	require.NoError(t, e.Close())

	require.Zero(t, running.Load())
}

// revealing is a wrapper with a method NetConn.
type revealing struct {
	net.Conn
	inner net.Conn
}

func (c *revealing) NetConn() net.Conn { return c.inner }

// inverting changes every byte, so a link fails if one end reads or writes past it.
type inverting struct{ revealing }

func (c *inverting) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	copy(b, inverted(b[:n]))
	return n, err
}

func (c *inverting) Write(b []byte) (int, error) { return c.Conn.Write(inverted(b)) }

func inverted(data []byte) []byte {
	out := make([]byte, len(data))
	for i, b := range data {
		out[i] = ^b
	}
	return out
}

func TestWrappersAreNotBypassed(t *testing.T) {
	s, _ := newAdaptedFixture(t, nil, func(conn net.Conn) net.Conn { return &inverting{revealing{conn, conn}} })
	hidden := func(conn net.Conn) net.Conn { return struct{ net.Conn }{&inverting{revealing{conn, conn}}} }
	client := s.start(dialling(attacker, dialTo(s.victim.cfg.Listener.(wrappingListener).Listener, hidden)))

	s.eventually(func() bool { return client.Send(s.victim.self, transport.Frame{Data: []byte("request")}) }, "a client is linked")
	s.eventually(func() bool { l, _ := s.victim.Link(client.self); return l.FramesIn == 1 }, "its request arrives")
	require.True(t, s.victim.Send(client.self, transport.Frame{Data: []byte("reply")}))
	s.eventually(func() bool { return client.Links()[0].FramesIn == 1 }, "its reply arrives")
}

func TestNetConnLeadsNowhere(t *testing.T) {
	circular := new(revealing)
	circular.inner = circular
	for _, conn := range []net.Conn{circular, new(revealing), &revealing{inner: (*net.TCPConn)(nil)}, addressed{}} {
		require.Nil(t, tcpConnOf(conn))
	}
}

package tcp

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// The keys of these tests, in ascending order.
var (
	testKeys = transporttest.Keys(5)
	friend   = testKeys[0] // a correct member
	victim   = testKeys[1] // the endpoint under attack
	larger   = testKeys[2] // another member
	attacker = testKeys[3]
)

const waitMax = 20 * time.Second

// fixture is an endpoint under attack and a correct member that keeps sending to it.
type fixture struct {
	t              *testing.T
	victim, friend *Endpoint
	heard, ups     atomic.Int64 // at the victim: frames from the friend, calls of OnUp
	shortTimeouts  bool         // the victim has a timeout so short that the friend may exceed it on a busy machine
}

func newFixture(t *testing.T, edit func(*Config)) *fixture {
	ignore := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, ignore) })
	s := &fixture{t: t}
	members := map[transport.Peer]string{}
	var configs [2]Config
	for i, key := range []ed25519.PrivateKey{friend, victim} {
		configs[i] = testConfig()
		configs[i].Key, configs[i].Listener = key, listen(t)
		configs[i].Handler = func(transport.Peer, []byte) {}
		members[transporttest.PeerOf(key)] = configs[i].Listener.Addr().String()
	}
	configs[0].Members, configs[1].Members = members, members
	// Only the friend dials, because two crossed dials would count as a failed handshake.
	configs[1].BackoffMin, configs[1].BackoffMax = waitMax, waitMax
	configs[1].OnUp = func(transport.Peer) { s.ups.Add(1) }
	configs[1].Handler = func(from transport.Peer, _ []byte) {
		if from == transporttest.PeerOf(friend) {
			s.heard.Add(1)
		}
	}
	if edit != nil {
		edit(&configs[1])
	}
	for _, timeout := range []time.Duration{configs[1].IdleTimeout, configs[1].WriteTimeout, configs[1].HandshakeTimeout} {
		s.shortTimeouts = s.shortTimeouts || timeout > 0 && timeout < time.Second
	}
	s.friend, s.victim = s.start(configs[0]), s.start(configs[1])
	s.requireServing()
	return s
}

func (s *fixture) start(cfg Config) *Endpoint {
	e, err := New(cfg)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = e.Close() })
	return e
}

func (s *fixture) eventually(cond func() bool, what string) {
	s.t.Helper()
	if !assertEventually(cond) {
		require.Fail(s.t, what, "refused: %v\nlinks: %+v", s.victim.Refused(), s.victim.Links())
	}
}

func assertEventually(cond func() bool) bool {
	for deadline := time.Now().Add(waitMax); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if cond() {
			return true
		}
	}
	return false
}

// requireServing asserts that frames of the friend arrive. Unless shortTimeouts is set, they must arrive on its first
// link.
func (s *fixture) requireServing() {
	s.t.Helper()
	before := s.heard.Load()
	s.eventually(func() bool {
		return s.friend.Send(s.victim.self, transport.Frame{Data: []byte("hello")}) && s.heard.Load() > before
	}, "friend gets through")
	if !s.shortTimeouts {
		require.EqualValues(s.t, 1, s.friend.Links()[0].Ups)
	}
}

// requireRefused asserts that the victim has counted the reason count times, or at least that often with shortTimeouts.
func (s *fixture) requireRefused(reason transport.Reason, count uint64) {
	s.t.Helper()
	s.eventually(func() bool { return s.victim.Refused()[reason] >= count }, "counts "+reason.String())
	if !s.shortTimeouts {
		require.Equal(s.t, count, s.victim.Refused()[reason])
	}
	s.requireServing()
}

func allowProof() error { return nil }

// connect opens a raw connection to the victim.
func (s *fixture) connect() net.Conn {
	conn, err := net.Dial("tcp", s.victim.Addr().String())
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// connectClient connects as a client with a valid key, and reads the welcome.
func (s *fixture) connectClient() net.Conn {
	id, err := newIdentity(attacker, false)
	require.NoError(s.t, err)
	conn, err := id.dial(s.t.Context(), s.connect(), s.victim.self, allowProof)
	require.NoError(s.t, err)
	_, err = io.ReadFull(conn, make([]byte, headerBytes))
	require.NoError(s.t, err)
	return conn
}

// requireClosed waits until the victim closes the connection.
func (s *fixture) requireClosed(conn net.Conn) {
	s.t.Helper()
	require.NoError(s.t, conn.SetReadDeadline(time.Now().Add(waitMax)))
	_, err := io.Copy(io.Discard, conn)
	require.NotErrorIs(s.t, err, os.ErrDeadlineExceeded, "victim does not hang up")
}

func TestGarbageInsteadOfTLS(t *testing.T) {
	s := newFixture(t, nil)
	for range 3 {
		conn := s.connect()
		_, err := conn.Write([]byte("GET / HTTP/1.1\r\nHost: example.com\r\n\r\n"))
		require.NoError(t, err)
		s.requireClosed(conn)
	}
	s.requireRefused(transport.ReasonHandshake, 3)
}

// Connections held open without a completed handshake are bounded in number: the oldest are closed, and a client that
// completes its handshake is admitted.
func TestHalfHandshakesHeldOpen(t *testing.T) {
	const pendingMax, opened = 8, 30
	s := newFixture(t, func(c *Config) { c.PendingMax = pendingMax; c.HandshakeTimeout = time.Minute })
	var held []net.Conn
	for i := range opened {
		conn := s.connect()
		_, err := conn.Write([]byte{0x16, 0x03, 0x01}) // the beginning of a ClientHello
		require.NoError(t, err)
		held = append(held, conn)
		if i >= pendingMax {
			s.requireClosed(held[i-pendingMax])
		}
	}
	s.requireRefused(transport.ReasonPending, opened-pendingMax)
	s.connectClient()
	s.requireRefused(transport.ReasonPending, opened-pendingMax+1)
}

func TestHalfHandshakeTimesOut(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.HandshakeTimeout = 500 * time.Millisecond })
	s.requireClosed(s.connect())
	s.requireRefused(transport.ReasonTimeout, 1)
}

func TestFloodOfConnections(t *testing.T) {
	flood := longtest.Pick[uint64](30, 300)
	s := newFixture(t, func(c *Config) { c.PendingMax = 4 })
	for range flood {
		conn, err := net.Dial("tcp", s.victim.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, _ = conn.Write([]byte{0x16})
		s.requireServing()
	}
	s.eventually(func() bool { return s.victim.Refused()[transport.ReasonPending] >= flood-4 }, "the oldest connections are closed")
	require.NotNil(t, s.connectClient())
}

// A certificate without its private key is refused: the identity of peers depends on that.
func TestForeignCertificate(t *testing.T) {
	s := newFixture(t, nil)
	ups := s.ups.Load()
	stolen, err := newIdentity(friend, false)
	require.NoError(t, err)
	_, own, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	config := stolen.config.Clone()
	config.Certificates[0].PrivateKey = own // the friend's certificate with another's signature
	s.requireTLSRefused(config)
	s.requireRefused(transport.ReasonHandshake, 1)
	require.Equal(t, ups, s.ups.Load(), "nobody came in")
}

// requireTLSRefused asserts that a client with this configuration gets no welcome.
func (s *fixture) requireTLSRefused(config *tls.Config) {
	s.t.Helper()
	config.VerifyConnection = nil
	conn := tls.Client(s.connect(), config)
	_ = conn.SetDeadline(time.Now().Add(waitMax))
	said, err := io.ReadAll(conn)
	require.NotErrorIs(s.t, err, os.ErrDeadlineExceeded)
	require.False(s.t, len(said) > 0 && said[0] == 0, "a welcome")
}

func TestWrongKindsOfTLS(t *testing.T) {
	s := newFixture(t, nil)
	ups := s.ups.Load()
	proper, err := newIdentity(attacker, false)
	require.NoError(t, err)
	p256, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	other, err := x509.CreateCertificate(rand.Reader, template, template, p256.Public(), p256)
	require.NoError(t, err)
	for name, edit := range map[string]func(*tls.Config){
		"no certificate":   func(c *tls.Config) { c.Certificates = nil },
		"two certificates": func(c *tls.Config) { c.Certificates[0].Certificate = append(c.Certificates[0].Certificate, other) },
		"another kind of key": func(c *tls.Config) {
			c.Certificates[0] = tls.Certificate{Certificate: [][]byte{other}, PrivateKey: p256}
		},
		"another protocol":     func(c *tls.Config) { c.NextProtos = []string{"h2"} },
		"no protocol":          func(c *tls.Config) { c.NextProtos = nil },
		"an older TLS version": func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS12 },
	} {
		t.Run(name, func(t *testing.T) {
			config := proper.config.Clone()
			config.Certificates = append([]tls.Certificate(nil), config.Certificates...)
			edit(config)
			count := s.refusedHandshakes()
			s.requireTLSRefused(config)
			s.eventually(func() bool { return s.refusedHandshakes() == count+1 }, "counted")
		})
	}
	require.Equal(t, ups, s.ups.Load(), "nobody came in")
	s.requireServing()
}

func (s *fixture) refusedHandshakes() uint64 {
	counts := s.victim.Refused()
	return counts[transport.ReasonHandshake] + counts[transport.ReasonIdentity]
}

// A connection with the victim's own key is refused.
func TestOwnKey(t *testing.T) {
	s := newFixture(t, nil)
	id, err := newIdentity(victim, false)
	require.NoError(t, err)
	s.requireTLSRefused(id.config.Clone())
	s.requireRefused(transport.ReasonIdentity, 1)
}

// A member that this end dials first cannot replace the dialled connection by one of its own.
func TestWrongDirection(t *testing.T) {
	s := newFixture(t, nil)
	other := testConfig()
	other.Key, other.Listener, other.Handler = larger, listen(t), ignoreFrames
	other.Members = map[transport.Peer]string{s.victim.self: s.victim.Addr().String()}
	other.BackoffMin, other.BackoffMax = waitMax, waitMax // it must not dial too, and be refused for the same reason
	s.start(other)
	members := map[transport.Peer]string{s.friend.self: s.friend.Addr().String(), transporttest.PeerOf(larger): other.Listener.Addr().String()}
	require.NoError(t, s.victim.SetMembers(members))
	s.eventually(func() bool { return s.victim.table.Peers[transporttest.PeerOf(larger)].dialled() }, "dials")
	id, err := newIdentity(larger, false)
	require.NoError(t, err)
	s.requireTLSRefused(id.config.Clone())
	s.requireRefused(transport.ReasonDirection, 1)
	require.True(t, s.victim.table.Peers[transporttest.PeerOf(larger)].dialled())
}

// An endpoint that answers at a member's address with another key is sent no frame.
func TestImposterAtMembersAddress(t *testing.T) {
	s := newFixture(t, nil)
	ups := s.ups.Load()
	imposter := testConfig()
	imposter.Key, imposter.Listener = attacker, listen(t)
	imposter.Handler = func(transport.Peer, []byte) { t.Error("a frame for another") }
	s.start(imposter)
	meant := transporttest.PeerOf(larger)
	members := map[transport.Peer]string{s.friend.self: s.friend.Addr().String(), meant: imposter.Listener.Addr().String()}
	require.NoError(t, s.victim.SetMembers(members))
	s.eventually(func() bool { return s.victim.Refused()[transport.ReasonIdentity] > 0 }, "refused")
	require.False(t, s.victim.Send(meant, transport.Frame{Data: []byte("secret")}))
	for _, l := range s.victim.Links() {
		if l.Peer == meant {
			require.ErrorIs(t, l.LastErr, transport.ReasonIdentity)
			var who *transport.IdentityError
			require.ErrorAs(t, l.LastErr, &who)
			require.Equal(t, transporttest.PeerOf(attacker), who.Peer)
		}
	}
	require.Equal(t, ups, s.ups.Load())
	s.requireServing()
}

// A member that accepts connections but sends nothing is given up after HandshakeTimeout.
func TestSilentMember(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.HandshakeTimeout = 500 * time.Millisecond })
	mute := listen(t)
	t.Cleanup(func() { _ = mute.Close() })
	members := map[transport.Peer]string{s.friend.self: s.friend.Addr().String(), transporttest.PeerOf(larger): mute.Addr().String()}
	require.NoError(t, s.victim.SetMembers(members))
	s.eventually(func() bool { return s.victim.Refused()[transport.ReasonTimeout] > 0 }, "gives up")
	s.requireServing()
}

// A dial to a peer that is removed from the members is aborted.
func TestRemovedMemberIsLeftAlone(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.HandshakeTimeout = time.Hour })
	mute := listen(t)
	t.Cleanup(func() { _ = mute.Close() })
	members := map[transport.Peer]string{s.friend.self: s.friend.Addr().String(), transporttest.PeerOf(larger): mute.Addr().String()}
	require.NoError(t, s.victim.SetMembers(members))
	conn, err := mute.Accept()
	require.NoError(t, err)
	defer conn.Close()
	delete(members, transporttest.PeerOf(larger))
	require.NoError(t, s.victim.SetMembers(members))
	s.requireClosed(conn)
	s.requireServing()
}

func TestOversizeFrame(t *testing.T) {
	s := newFixture(t, nil)
	conn := s.connectClient()
	_, err := conn.Write(header(true, 256<<10+1)) // a member's frame, but a client's limit
	require.NoError(t, err)
	s.requireClosed(conn)
	s.requireRefused(transport.ReasonOversize, 1)
}

func TestMalformedFrame(t *testing.T) {
	s := newFixture(t, nil)
	conn := s.connectClient()
	_, err := conn.Write(append(header(true, 100_000), make([]byte, 64<<10)...))
	require.NoError(t, err)
	_, err = conn.Write(header(true, 7))
	require.NoError(t, err)
	s.requireClosed(conn)
	s.requireRefused(transport.ReasonMalformed, 1)
}

// Spec N9: a bulk frame is arriving from its first header until it has been handled. Other frames change nothing.
func TestPartialFrameIsArriving(t *testing.T) {
	s := newFixture(t, nil)
	conn := s.connectClient()
	write := func(header []byte, bytes int) {
		_, err := conn.Write(append(header, make([]byte, bytes)...))
		require.NoError(t, err)
	}
	await := func(frames uint64, arriving bool) {
		s.eventually(func() bool {
			l, _ := s.victim.Link(transport.Peer(attacker.Public().(ed25519.PublicKey)))
			return l.FramesIn == frames && l.Arriving == arriving
		}, fmt.Sprint("arriving is ", arriving, " after frame ", frames))
	}

	write(header(true, links.SliceBytes+1), 1)
	await(0, true)

	write(nil, links.SliceBytes-1)
	write(header(false, 1), 1)
	await(1, true)

	write(header(true, 1), 1)
	write(header(false, 2), 1)
	await(2, false)
}

// A link ends after IdleTimeout, whether the peer sent nothing or part of a frame. A stopped process is silent like
// this, while its kernel acknowledges everything.
func TestSilence(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.IdleTimeout = 500 * time.Millisecond })
	for i, last := range [][]byte{append(header(true, 200_000), 'x'), header(false, 9)[:2], {}} {
		conn := s.connectClient()
		_, err := conn.Write(last)
		require.NoError(t, err)
		s.requireClosed(conn)
		s.requireRefused(transport.ReasonIdle, uint64(i+1))
	}
}

// A link whose peer reads nothing ends after WriteTimeout.
func TestStalledReader(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.WriteTimeout = 500 * time.Millisecond })
	s.connectClient()
	peer := transporttest.PeerOf(attacker)
	f := transport.Frame{Class: transport.Bulk, Data: make([]byte, 256<<10)}
	s.eventually(func() bool {
		for s.victim.Send(peer, f) {
			continue
		}
		return s.victim.Refused()[transport.ReasonStalled] > 0
	}, "given up")
	require.Positive(t, s.victim.Refused()[transport.ReasonLost])
	s.requireServing()
}

func TestBackoff(t *testing.T) {
	b := backoff{min: 50 * time.Millisecond, max: time.Second}
	for range 2 {
		for _, most := range []time.Duration{50, 100, 200, 400, 800, 1000, 1000} {
			got := b.pause() / time.Millisecond
			require.LessOrEqual(t, got, most)
			require.GreaterOrEqual(t, got, most/2)
		}
		b.reset()
	}
}

// A member that closes every link at once is dialled at growing intervals: only a link that lasts BackoffMax resets
// them.
func TestMemberThatHangsUp(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.BackoffMin, c.BackoffMax = 10*time.Millisecond, time.Hour })
	listener := listen(t)
	id, err := newIdentity(larger, false)
	require.NoError(t, err)
	arrivals := make(chan time.Time, 100)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			raw, err := listener.Accept()
			if err != nil {
				return
			}
			if conn, _, err := id.accept(newSocket(raw), func([]string) (signFunc, error) { return nil, nil }); err == nil {
				_, _ = conn.Write(ping)
				arrivals <- time.Now()
			}
			_ = raw.Close()
		}
	}()
	members := map[transport.Peer]string{s.friend.self: s.friend.Addr().String(), transporttest.PeerOf(larger): listener.Addr().String()}
	require.NoError(t, s.victim.SetMembers(members))
	first := <-arrivals
	var sixth time.Time
	for range 5 {
		sixth = <-arrivals
	}
	require.GreaterOrEqual(t, sixth.Sub(first), (10+20+40+80+160)*time.Millisecond/2)
	require.NoError(t, listener.Close())
	<-done
	s.requireServing()
}

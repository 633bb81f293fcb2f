package tcp

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// scriptedConn returns one prepared message for each read, and records what is written.
type scriptedConn struct {
	input   [][]byte
	written []byte
	calls   int // of the methods that can fail
	failAt  int // only the call with this number misses its deadline; 0 means none
}

func scripted(input ...[]byte) *scriptedConn { return &scriptedConn{input: input} }

func (c *scriptedConn) call() error {
	c.calls++
	if c.calls == c.failAt {
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (c *scriptedConn) Read(b []byte) (int, error) {
	if err := c.call(); err != nil {
		return 0, err
	}
	if len(c.input) == 0 {
		return 0, io.EOF
	}
	n := copy(b, c.input[0])
	c.input = c.input[1:]
	return n, nil
}

func (c *scriptedConn) Write(b []byte) (int, error) {
	if err := c.call(); err != nil {
		return 0, err
	}
	c.written = append(c.written, b...)
	return len(b), nil
}

func (c *scriptedConn) SetDeadline(time.Time) error     { return c.call() }
func (c *scriptedConn) SetReadDeadline(time.Time) error { return c.call() }
func (*scriptedConn) SetWriteDeadline(time.Time) error  { return nil }
func (*scriptedConn) LocalAddr() net.Addr               { return new(net.TCPAddr) }
func (*scriptedConn) RemoteAddr() net.Addr              { return new(net.TCPAddr) }
func (*scriptedConn) Close() error                      { return nil }

// helloOf returns the first message that the holder of a key sends on a link without TLS.
func helloOf(key ed25519.PrivateKey) []byte {
	return append([]byte(insecureHello), key.Public().(ed25519.PublicKey)...)
}

// plainVictim returns an endpoint without TLS that has no members and accepts no connections on its own.
func plainVictim(t *testing.T) *Endpoint {
	return startPiped(t, Config{Key: victim, InsecurePlaintext: true}).e
}

// loneClient returns a client that has no members.
func loneClient(t *testing.T) *Endpoint {
	return (&fixture{t: t}).start(Config{Key: attacker, Handler: ignoreFrames})
}

// onlyMember makes the holder of a key the only member of e, without starting to dial it.
func onlyMember(e *Endpoint, key ed25519.PrivateKey, address string) *peer {
	e.table.Lock()
	defer e.table.Unlock()
	member := transporttest.PeerOf(key)
	e.table.SetMembersLocked(map[transport.Peer]string{member: address})
	return e.table.Peers[member]
}

// arrive has e authenticate an accepted connection.
func arrive(e *Endpoint, conn net.Conn) (*link, error) {
	a := &pendingConn{raw: conn, evicted: make(chan struct{})}
	e.awaitingHello.add(a)
	return e.authenticate(a)
}

// Each row is wrong in one way.
func TestPeerOfAConnection(t *testing.T) {
	key := friend.Public().(ed25519.PublicKey)
	valid := func() tls.ConnectionState {
		return tls.ConnectionState{Version: tls.VersionTLS13, NegotiatedProtocol: alpn, PeerCertificates: []*x509.Certificate{{PublicKey: key}}}
	}
	got, err := peerOf(valid())
	require.NoError(t, err)
	require.Equal(t, transport.Peer(key), got)

	for name, spoil := range map[string]func(*tls.ConnectionState){
		"TLS 1.2":             func(s *tls.ConnectionState) { s.Version = tls.VersionTLS12 },
		"no protocol":         func(s *tls.ConnectionState) { s.NegotiatedProtocol = "" },
		"no certificate":      func(s *tls.ConnectionState) { s.PeerCertificates = nil },
		"another kind of key": func(s *tls.ConnectionState) { s.PeerCertificates[0].PublicKey = new(ecdsa.PublicKey) },
		"a short key":         func(s *tls.ConnectionState) { s.PeerCertificates[0].PublicKey = key[1:] },
	} {
		state := valid()
		spoil(&state)

		_, err := peerOf(state)

		require.Error(t, err, name)
	}
}

func TestKeyWithAnothersPublicHalf(t *testing.T) {
	key := slices.Concat(attacker[:ed25519.SeedSize], friend[ed25519.SeedSize:])

	_, err := newIdentity(key, false)

	require.Error(t, err)
}

// A handshake fails at either end if any one call on its connection does.
func TestHandshakeStopsAtEachFailure(t *testing.T) {
	e := plainVictim(t)
	p := onlyMember(e, larger, "no address")
	for name, handshake := range map[string]func(*scriptedConn) error{
		"dialled": func(conn *scriptedConn) error {
			conn.input = [][]byte{helloOf(larger), ping}
			_, err := e.handshake(t.Context(), conn, p)
			return err
		},
		"accepted": func(conn *scriptedConn) error {
			conn.input = [][]byte{helloOf(attacker)}
			_, err := arrive(e, conn)
			return err
		},
	} {
		sound := scripted()
		require.NoError(t, handshake(sound), name)

		for n := 1; n <= sound.calls; n++ {
			require.ErrorIs(t, handshake(&scriptedConn{failAt: n}), transport.ReasonTimeout, "%s, call %d", name, n)
		}
	}
}

// A dialler needs the member's hello, and then a welcome.
func TestWrongAnswersToADial(t *testing.T) {
	e := plainVictim(t)
	p := onlyMember(e, larger, "no address")
	for name, row := range map[string]struct {
		answers *scriptedConn
		want    transport.Reason
	}{
		"another protocol": {scripted(append([]byte("T"), helloOf(larger)[1:]...), ping), transport.ReasonHandshake},
		"another key":      {scripted(helloOf(attacker), ping), transport.ReasonIdentity},
		"no welcome":       {scripted(helloOf(larger)), transport.ReasonRefused},
		"a frame first":    {scripted(helloOf(larger), short), transport.ReasonMalformed},
	} {
		_, err := e.handshake(t.Context(), row.answers, p)

		require.ErrorIs(t, err, row.want, name)
	}
}

// A pass shows its holder's key before anything is encrypted, and a client has no use for one.
func TestClientOffersNoPass(t *testing.T) {
	e, conn := loneClient(t), scripted()

	_, err := e.handshake(t.Context(), conn, onlyMember(e, victim, "no address"))

	require.Error(t, err)
	require.True(t, bytes.Contains(conn.written, []byte(alpn)))
	require.False(t, bytes.Contains(conn.written, []byte(passPrefix)))
}

// A new connection replaces a peer's link. It is refused only if this end dials that member first, and has done so.
func TestWhichConnectionBecomesTheLink(t *testing.T) {
	nothing := func(*peer) {}
	proved := func(p *peer) { p.awaitsWelcome = true }
	dialled := func(p *peer) { p.live().accepted = false }
	for name, row := range map[string]struct {
		key, member ed25519.PrivateKey
		before      func(*peer)
		want        error
	}{
		"this end has not dialled":    {larger, larger, nothing, nil},
		"this end awaits the welcome": {larger, larger, proved, transport.ReasonDirection},
		"this end has dialled":        {larger, larger, dialled, transport.ReasonDirection},
		"the member dials first":      {friend, friend, dialled, nil},
		"it is no longer a member":    {larger, friend, proved, nil},
	} {
		e := plainVictim(t)
		onlyMember(e, row.member, "no address")
		first, err := arrive(e, scripted(helloOf(row.key)))
		require.NoError(t, err, name)
		row.before(first.peer)

		_, err = arrive(e, scripted(helloOf(row.key)))

		require.ErrorIs(t, err, row.want, name)
	}
}

func TestClosedEndpointAdmitsNobody(t *testing.T) {
	e := plainVictim(t)
	require.NoError(t, e.Close())

	_, err := arrive(e, scripted(helloOf(attacker)))

	require.ErrorIs(t, err, transport.ErrClosed)
}

// A dial that has become pointless before its welcome yields no link, and is no failure of the member.
func TestOvertakenDialIsDropped(t *testing.T) {
	for name, overtake := range map[string]func(e *Endpoint, remove context.CancelFunc){
		"the member is removed": func(_ *Endpoint, remove context.CancelFunc) { remove() },
		"the member connects":   func(e *Endpoint, _ context.CancelFunc) { _, _ = arrive(e, scripted(helloOf(friend))) },
		"the endpoint closes":   func(e *Endpoint, _ context.CancelFunc) { _ = e.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			e, member := plainVictim(t), listen(t)
			defer member.Close()
			p := onlyMember(e, friend, member.Addr().String())
			ctx, remove := context.WithCancel(t.Context())
			defer remove()
			go welcomeAfter(member, func() { overtake(e, remove) })

			_, err := e.dialOnce(ctx, p)

			require.NoError(t, err)
		})
	}
}

// welcomeAfter answers one dial in the friend's name. It calls f before the welcome, and hangs up after it.
func welcomeAfter(l net.Listener, f func()) {
	conn, err := l.Accept()
	if err != nil {
		return
	}
	defer conn.Close()
	_, _ = io.ReadFull(conn, helloOf(victim))
	f()
	_, _ = conn.Write(append(helloOf(friend), ping...))
}

// A client that waits for its turn to dial gives up when it is stopped.
func TestWaitingDialIsCancelled(t *testing.T) {
	const address = "a busy address"
	for range dialsMax {
		release, err := dials.acquire(t.Context(), address)
		require.NoError(t, err)
		t.Cleanup(release)
	}
	e := loneClient(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	_, _, err := e.dial(ctx, onlyMember(e, victim, address))

	require.ErrorIs(t, err, context.Canceled)
}

package tcp

import (
	"context"
	"crypto/ed25519"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/signing/signingtest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

const signTime = 125 * time.Millisecond

// piped is an endpoint in virtual time, and its listener.
type piped struct {
	net.Listener

	t          *testing.T
	e          *Endpoint
	conns      chan net.Conn
	signatures atomic.Int64
}

func (p *piped) Close() error { close(p.conns); return nil }

func (p *piped) Accept() (net.Conn, error) {
	if conn, ok := <-p.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// startPiped starts an endpoint that never dials. Unless cfg has a key, it has a device that signs one message at a
// time.
func startPiped(t *testing.T, cfg Config) *piped {
	p, busy := &piped{t: t, conns: make(chan net.Conn)}, make(chan struct{}, 1)
	cfg.Listener, cfg.Handler, cfg.BackoffMin, cfg.BackoffMax = p, ignoreFrames, time.Hour, time.Hour
	if cfg.Key == nil {
		cfg.Key = crowdKeys[len(crowdKeys)-1]
		withDevice(t, &cfg, func() signingtest.Fault {
			busy <- struct{}{}
			p.signatures.Add(1)
			time.Sleep(signTime)
			<-busy
			return signingtest.None
		})
	}
	p.e = (&fixture{t: t}).start(cfg)
	return p
}

var crowdKeys = transporttest.Keys(201)

type sourcedConn struct {
	net.Conn
	source byte
}

func (c sourcedConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, c.source}), 1))
}

// dial makes one attempt with the deadlines of a real dialler. Its proof takes delay.
func (p *piped) dial(id *identity, source int, delay time.Duration, pass ...string) error {
	near, far := net.Pipe()
	defer near.Close()
	p.conns <- sourcedConn{far, byte(source)}
	_ = p.e.restartDeadline(near)
	conn, err := id.dial(p.t.Context(), near, p.e.self, func() error {
		defer time.Sleep(delay)
		return p.e.restartDeadline(near)
	}, pass...)
	if err == nil {
		_, err = io.ReadFull(conn, make([]byte, headerBytes))
	}
	return err
}

func (p *piped) identity(key ed25519.PrivateKey) *identity {
	id, err := newIdentity(key, false)
	require.NoError(p.t, err)
	return id
}

// crowd has n peers dial at once, and again after a client's longest backoff. It returns how many connect at the rate
// of a throttled signer, which may be idle for one backoff at the beginning and one at the end. For 200 peers, that is
// 86 % of the rate.
func (p *piped) crowd(n, sources int) int64 {
	const pause = refusedBackoffFactor * time.Second
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Duration(n)*2*signTime+2*pause)
	defer cancel()
	var connected atomic.Int64
	var all sync.WaitGroup
	for i, key := range crowdKeys[:n] {
		id, pass, random := p.identity(key), passOf(key, p.e.self), rand.New(rand.NewPCG(1, uint64(i)))
		all.Go(func() {
			time.Sleep(time.Duration(i) * time.Microsecond) // fixes the order
			for ctx.Err() == nil && p.dial(id, i%sources, time.Millisecond, pass) != nil {
				time.Sleep(pause - time.Duration(random.Int64N(int64(pause/2))))
			}
			if ctx.Err() == nil {
				connected.Add(1)
			}
		})
	}
	all.Wait()
	return connected.Load()
}

// However many peers dial at once, as they do after a restart, each signature yields a connection (spec D2, D4).
func TestCrowdAtSlowSigner(t *testing.T) {
	longtest.Slow(t)
	members := make(map[transport.Peer]string)
	for _, key := range crowdKeys[:40] {
		members[transporttest.PeerOf(key)] = "127.0.0.1:1"
	}
	for name, c := range map[string]struct {
		n, sources int
		cfg        Config
	}{
		"one address":    {n: longtest.Pick(60, 200), sources: 1},
		"many addresses": {n: 60, sources: 60},
		"full stages":    {n: 60, sources: 1, cfg: Config{PendingMax: 16}},
		"members":        {n: 40, sources: 40, cfg: Config{Config: transport.Config{Members: members}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := startPiped(t, c.cfg)
				assert.EqualValues(t, c.n, p.crowd(c.n, c.sources), "connections")
				assert.EqualValues(t, c.n, p.signatures.Load(), "signatures")
				assert.Positive(t, p.e.Refused()[transport.ReasonPending])
				assert.Zero(t, p.e.Refused()[transport.ReasonHandshake])
			})
		})
	}
}

// A crowd at the signer keeps out neither a member at its address nor a client at another (spec D2).
func TestCrowdDelaysOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		member, client := crowdKeys[100], crowdKeys[101]
		p := startPiped(t, Config{Members: map[transport.Peer]string{transporttest.PeerOf(member): "127.0.0.1:1"}})
		var crowd sync.WaitGroup
		defer crowd.Wait()
		crowd.Go(func() { p.crowd(20, 1) })
		time.Sleep(time.Millisecond)
		require.NoError(t, p.dial(p.identity(client), 1, 0))
		require.NoError(t, p.dial(p.identity(member), 0, 0, passOf(member, p.e.self)))
		require.LessOrEqual(t, p.signatures.Load(), int64(5))
	})
}

// A dialler does not sign handshakes that the other ends have given up (spec D2).
func TestManyDialsAtSlowSigner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dialler := startPiped(t, Config{})
		var connected atomic.Int64
		var all sync.WaitGroup
		for _, key := range crowdKeys[:40] {
			p := startPiped(t, Config{Key: key})
			all.Go(func() {
				if err := p.dial(dialler.e.identity, 0, 0); err == nil {
					connected.Add(1)
				} else {
					assert.ErrorIs(t, err, errSignerBusy)
				}
			})
		}
		all.Wait()
		require.Positive(t, connected.Load())
		require.Equal(t, connected.Load(), dialler.signatures.Load())
	})
}

// The time that a connection waits for a processor is bounded, and does not count against its handshake (spec D2).
func TestDeadlineBeginsWithTheWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startPiped(t, Config{Key: victim})
		time.AfterFunc(2500*time.Millisecond, (&fixture{victim: p.e}).occupyClientLane())
		require.Error(t, p.dial(p.identity(attacker), 0, 0))
		require.NoError(t, p.dial(p.identity(attacker), 0, 2500*time.Millisecond))
		require.EqualValues(t, 1, p.e.Refused()[transport.ReasonPending])
	})
}

package tcp

import (
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// When more connections arrive than a lane holds, waiting connections are closed. An active handshake is evicted only
// after minAge (spec D2).
func TestExcessConnectionsAreShedBeforeHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, awaitingHello := newLane(2, 1), &stage{max: 1}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var active, shed atomic.Int64
		var clients []*pendingConn
		for range 10 {
			a := pendingFrom("192.0.2.1:1")
			clients = append(clients, a)
			awaitingHello.add(a)
			go func() {
				if err := l.begin(ctx, a, time.Second); err == nil {
					active.Add(1)
				} else if errors.Is(err, transport.ReasonPending) {
					shed.Add(1)
				}
			}()
			synctest.Wait()
		}
		require.EqualValues(t, 1, active.Load(), "one for each permit")
		require.EqualValues(t, 7, shed.Load())
		for range 2 {
			<-l.permits // the handshake waits for its peer
			synctest.Wait()
		}
		require.EqualValues(t, 2, active.Load(), "the lane is full")
		require.Equal(t, time.Second, l.active.timeUntilEvictable(time.Second))
		synctest.Sleep(time.Second)
		require.EqualValues(t, 3, active.Load())
		require.True(t, clients[0].raw.(*fakeConn).closed)
	})
}

// A connection that was evicted before its first message takes no other's place, and cannot be renewed.
func TestEvictedConnectionStaysOut(t *testing.T) {
	l, awaitingHello := newLane(1, 1), &stage{max: 0}
	waiting, evicted := pendingFrom("192.0.2.1:1"), pendingFrom("192.0.2.2:1")
	l.waiting.add(waiting)
	awaitingHello.add(evicted)

	err := l.begin(t.Context(), evicted, time.Second)

	require.ErrorIs(t, err, transport.ReasonPending)
	require.True(t, l.waiting.holds(waiting))
	require.True(t, awaitingHello.renew(evicted))
}

// A connection that loses its place while it waits begins no handshake. It keeps no permit, and releases no other's.
func TestWaitingConnectionGivesUp(t *testing.T) {
	begin := func(ctx context.Context, l *lane, a *pendingConn) <-chan error {
		result := make(chan error, 1)
		(&stage{max: 1}).add(a)
		go func() { result <- l.begin(ctx, a, time.Second) }()
		synctest.Wait()
		return result
	}

	t.Run("it times out behind another", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := newLane(1, 1)
			l.front <- struct{}{}
			ctx, cancel := context.WithCancel(t.Context())
			result := begin(ctx, l, pendingFrom("192.0.2.1:1"))

			cancel()

			require.ErrorIs(t, <-result, transport.ReasonPending)
			require.Len(t, l.front, 1)
		})
	})
	t.Run("it is evicted as it gets a permit", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l, a := newLane(1, 1), pendingFrom("192.0.2.1:1")
			l.permits <- struct{}{}
			result := begin(t.Context(), l, a)

			l.waiting.remove(a) // the first step of an eviction
			<-l.permits

			require.ErrorIs(t, <-result, transport.ReasonPending)
			require.Empty(t, l.permits)
		})
	})
}

// A connection waits for one handshake of each other source address, however many connections that has (spec D2).
func TestSourcesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, awaitingHello := newLane(100, 1), &stage{max: 1}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		begun := make(chan string, 100)
		const flood, member = "192.0.2.1:1", "192.0.2.2:1"
		for _, addr := range append(slices.Repeat([]string{flood}, 50), member) {
			a := pendingFrom(addr)
			awaitingHello.add(a)
			go func() {
				if l.begin(ctx, a, time.Second) == nil {
					begun <- addr
				}
			}()
			synctest.Wait()
		}

		for _, want := range []string{flood, flood, member, flood} {
			require.Equal(t, want, <-begun)
			<-l.permits
			synctest.Wait()
		}
	})
}

// occupyClientLane takes all permits of the victim's lane for clients, until the function that it returns is called.
func (s *fixture) occupyClientLane() (release func()) {
	permits := s.victim.clientLane.permits
	for range cap(permits) {
		permits <- struct{}{}
	}
	return func() {
		for range cap(permits) {
			<-permits
		}
	}
}

func (s *fixture) clientOf(key ed25519.PrivateKey) *Endpoint {
	cfg := testConfig()
	cfg.Key, cfg.Handler, cfg.HandshakeTimeout = key, ignoreFrames, time.Minute
	cfg.Members = map[transport.Peer]string{s.victim.self: s.victim.Addr().String()}
	return s.start(cfg)
}

// A member connects while clients wait for their handshakes (spec D2).
func TestMembersDoNotWaitForClients(t *testing.T) {
	s := newFixture(t, nil)
	release := s.occupyClientLane()
	client := s.clientOf(attacker)
	s.friend.table.Peers[s.victim.self].link.Load().end(transport.ReasonCut)
	require.Eventually(t, func() bool { return s.friend.Links()[0].Ups == 2 }, waitMax/4, time.Millisecond)
	require.False(t, client.Links()[0].Connected)
	release()
	s.eventually(func() bool { return client.Links()[0].Connected }, "the client has its turn")
}

// Only a member's own pass for this endpoint selects its lane.
func TestForgedPasses(t *testing.T) {
	s := newFixture(t, nil)
	e, valid := s.victim, passOf(friend, s.victim.self)
	require.NotSame(t, e.clientLane, e.laneOf([]string{alpn, valid}))
	keyEnd := len(passPrefix) + 2*ed25519.PublicKeySize
	for name, pass := range map[string]string{
		"of a stranger":         passOf(attacker, e.self),
		"for another member":    passOf(friend, transporttest.PeerOf(larger)),
		"signed by another key": valid[:keyEnd] + passOf(attacker, e.self)[keyEnd:],
		"truncated":             valid[:keyEnd],
		"shorter than a key":    valid[:keyEnd-2],
		"without the prefix":    valid[len(passPrefix):],
		"with more behind it":   valid + "zz",
		"empty":                 "",
	} {
		require.Same(t, e.clientLane, e.laneOf([]string{alpn, pass}), name)
	}
}

// The clients of a process dial one address dialsMax at a time, which delays no dial to another (spec D2).
func TestDialsAreBoundedByAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slots dialLimiter
		var running atomic.Int64
		ctx, cancel := context.WithCancel(t.Context())
		for range 2 * dialsMax {
			go func() {
				if release, err := slots.acquire(ctx, "mute"); err == nil {
					running.Add(1)
					<-ctx.Done()
					release()
				}
			}()
		}
		synctest.Wait()
		require.EqualValues(t, dialsMax, running.Load())
		release, err := slots.acquire(ctx, "other")
		require.NoError(t, err)
		release()
		cancel()
		synctest.Wait()
		require.Empty(t, slots.byAddress)
	})
}

// A client backs off for longer than a member if it is refused, but not if the replica is merely down.
func TestRefusedClientsBackOff(t *testing.T) {
	client := &Endpoint{cfg: Config{BackoffMax: time.Second}}
	retry := backoff{min: time.Millisecond}
	longest := func(err error) time.Duration {
		for range 20 {
			client.adjustBackoff(&retry, 0, err)
			retry.pause()
		}
		return retry.next
	}
	require.Equal(t, refusedBackoffFactor*time.Second, longest(&transport.RefusedError{Reason: transport.ReasonClientsFull}))
	require.Equal(t, time.Second, longest(transport.ReasonDial))
	retry.reset()
	client.adjustBackoff(&retry, time.Hour, &transport.RefusedError{Reason: transport.ReasonEvicted})
	require.GreaterOrEqual(t, retry.pause(), time.Second/2)
}

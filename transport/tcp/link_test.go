package tcp

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

// Any frame shows the peer that this end is alive, so a ping is sent only after a PingInterval without one.
func TestOnlyIdleLinksArePinged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, p := &Endpoint{cfg: new(Config).withDefaults(), started: time.Now()}, new(peer)
		e.cfg.Listener, e.table = new(net.TCPListener), links.NewTable[*peer](e.self, e.cfg.Config, false, nil)
		near, far := net.Pipe()
		l := e.newLink(p, newSocket(near), links.NewQueue(1<<10, 1), false)
		defer l.end(nil)
		l.handOff()
		go func() { _ = l.writeLoop() }()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		written := func(within time.Duration) uint64 {
			synctest.Sleep(within) // virtual time
			return p.Meter.BytesOut.Swap(0)
		}
		for range 5 {
			l.queue.Put(transport.Frame{Data: []byte{1}})
			require.EqualValues(t, headerBytes+1, written(e.cfg.PingInterval-time.Millisecond))
		}
		require.EqualValues(t, len(ping), written(time.Millisecond))
		require.EqualValues(t, 3*len(ping), written(3*e.cfg.PingInterval))
	})
}

// A peer's frames reach the Handler one at a time, even if the peer replaces a link that still waits for it.
func TestReplacedLinksWaitForTheHandler(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		b.block()
		first := b.client().write(short)
		require.NoError(t, first.conn.Close())
		second := b.connect(first.key)
		require.NoError(t, second.conn.Close())

		b.connect(first.key).write(short)

		require.EqualValues(t, 1, b.handled.Load())
	})
}

// A link lasts only as long as the role of its peer. Each member has one lane, and no client has any (spec G11).
func TestChangeOfRoles(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		promoted, client := b.client(), b.client()
		members := map[transport.Peer]string{promoted.key: "no address"}

		require.NoError(t, b.SetMembers(members))
		first := b.table.Peers[promoted.key].lane
		require.NoError(t, b.SetMembers(members))

		require.False(t, promoted.linked())
		require.Same(t, first, b.table.Peers[promoted.key].lane)
		require.True(t, client.linked())
		require.Nil(t, b.table.Peers[client.key].lane)
	})
}

// A link stays in its peer for a moment after it has ended. During that time the peer already counts as having none.
func TestEndedLinkIsNoLink(t *testing.T) {
	l, err := arrive(plainVictim(t), scripted(helloOf(attacker)))
	require.NoError(t, err)

	l.end(transport.ReasonCut)
	l.peer.link.Store(l)

	require.Nil(t, l.peer.Queue())
	require.NotPanics(t, func() { l.peer.End(transport.ReasonEvicted) })
}

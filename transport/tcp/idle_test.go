package tcp

import (
	"crypto/ed25519"
	"io"
	"net"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// idleBytesMax is the transport's share of the 30 KB that an idle client may cost a replica. The rest is for the
// client's session. TestCrowd in cmd/twothirds measures the sum.
const idleBytesMax = 26_000

// An idle client holds one goroutine and little memory, also after bursts and large frames in both directions.
func TestIdleClientsAreCheap(t *testing.T) {
	longtest.Slow(t)
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector enlarges stacks")
	}
	clients := longtest.Pick(100, 300)
	var server *Endpoint
	started := make(chan struct{})
	s := newFixture(t, func(c *Config) {
		c.PingInterval, c.IdleTimeout = time.Hour, 2*time.Hour
		c.Limits.ClientsMax = clients + 1
		count := c.Handler
		c.Handler = func(from transport.Peer, data []byte) {
			count(from, data)
			if from != transporttest.PeerOf(friend) {
				<-started
				server.Send(from, transport.Frame{Data: data})
			}
		}
	})
	server = s.victim
	close(started)
	keys := make([]ed25519.PrivateKey, clients+1)
	for i := range keys {
		_, keys[i], _ = ed25519.GenerateKey(nil)
	}
	s.exchange(keys[clients]) // for what all connections share
	goroutines, before := runtime.NumGoroutine(), heapAndStacks()
	for _, key := range keys[:clients] {
		s.exchange(key)
	}
	s.eventually(func() bool { return runtime.NumGoroutine() <= goroutines+clients }, "one goroutine for each client")
	each := (heapAndStacks() - before) / int64(clients)
	t.Logf("%d bytes for each idle connection", each)
	require.LessOrEqual(t, each, int64(idleBytesMax))
}

// exchange connects as a client, sends frames and reads their echoes. Only the TCP connection outlives the call, so
// that the memory which remains is the victim's. The buffer of crypto/tls grows most in several steps.
func (s *fixture) exchange(key ed25519.PrivateKey) {
	id, err := newIdentity(key, false)
	require.NoError(s.t, err)
	conn, err := id.dial(s.t.Context(), s.connect(), s.victim.self, allowProof)
	require.NoError(s.t, err)
	_, err = io.ReadFull(conn, make([]byte, headerBytes))
	require.NoError(s.t, err)
	socket, cfg := socketOf(conn), testConfig()
	socket.establish(true, new(cfg.withDefaults()))
	for _, sizes := range [][]int{{2000}, slices.Repeat([]int{300}, 100), {links.SliceBytes}} {
		var wire []byte
		for _, size := range sizes {
			wire = slices.Concat(wire, header(false, size), make([]byte, size))
		}
		s.write(conn, wire)
		_, err = io.ReadFull(conn, wire)
		require.NoError(s.t, err)
	}
}

// write writes to a connection whose socket is established.
func (s *fixture) write(conn net.Conn, wire []byte) {
	records, err := socketOf(conn).seal(conn, nil, wire)
	require.NoError(s.t, err)
	require.NoError(s.t, socketOf(conn).send(records))
}

func heapAndStacks() int64 {
	for range 3 { // a collection only halves a stack, and it takes two to empty a pool
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

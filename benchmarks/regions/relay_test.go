package regions

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
)

// echo starts an echo server.
func echo(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(c, c)
				_ = c.Close()
			}()
		}
	}()
	return l.Addr().String()
}

func dial(t *testing.T, addr string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// trip sends data and returns the round-trip time.
func trip(t *testing.T, c net.Conn, text string) time.Duration {
	t.Helper()
	start := time.Now()
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
	b := make([]byte, len(text))
	_, err = io.ReadFull(c, b)
	require.NoError(t, err)
	require.Equal(t, text, string(b))
	return time.Since(start)
}

// On every route, data arrives in order and no sooner than the delay allows.
func TestRelay(t *testing.T) {
	p := places(t, Config{Map: "20ms", Clients: "1"}, 4)
	r := NewRelay(p)
	addrs := []string{echo(t), echo(t), "127.0.0.1:1", echo(t)}
	own, err := r.Replica(0, addrs)
	require.NoError(t, err)
	require.Empty(t, own[0], "a replica does not dial itself")
	again, err := r.Replica(0, addrs)
	require.NoError(t, err)
	require.Equal(t, own, again)
	start := time.Now()
	trip(t, dial(t, own[1]), "from replica 0")
	require.GreaterOrEqual(t, time.Since(start), 80*ms, "a round trip for the connection, and one for this")

	of, err := r.Client(9, addrs)
	require.NoError(t, err)
	far, near := dial(t, of[0]), dial(t, of[1])
	trip(t, far, "connects")
	require.GreaterOrEqual(t, trip(t, far, string(make([]byte, 200_000))), 40*ms)
	trip(t, near, "beside it")

	_, err = dial(t, of[2]).Read(make([]byte, 1))
	require.Error(t, err, "nobody listens there")

	require.NoError(t, r.Close())
	require.NoError(t, r.Close())
	_, err = far.Read(make([]byte, 1))
	require.Error(t, err)
}

// A replica's bandwidth also limits its clients, and needs no map.
func TestBandwidth(t *testing.T) {
	p := places(t, Config{Bandwidth: 0.8}, 1)
	require.Contains(t, p.Name(), "/bandwidth=0.8")
	r := NewRelay(p)
	defer r.Close()
	addrs, err := r.Client(0, []string{echo(t)})
	require.NoError(t, err)
	require.GreaterOrEqual(t, trip(t, dial(t, addrs[0]), string(make([]byte, 20_000))), 200*ms)
}

// Traffic to and from a paused replica is held, not lost.
func TestStandstill(t *testing.T) {
	p := places(t, Config{Map: "1ms"}, 4)
	r := NewRelay(p)
	addrs := []string{echo(t), echo(t), echo(t), echo(t)}
	of := func(i int) []string {
		list, err := r.Replica(i, addrs)
		require.NoError(t, err)
		return list
	}
	to, from, others := dial(t, of(0)[1]), dial(t, of(1)[0]), dial(t, of(2)[3])
	for _, c := range []net.Conn{to, from, others} {
		trip(t, c, "connects")
	}
	r.Pause(1)
	r.Pause(1)
	heard := make(chan string, 2)
	for _, c := range []net.Conn{to, from} {
		_, err := io.WriteString(c, "waits")
		require.NoError(t, err)
		go func() {
			b := make([]byte, 5)
			_, _ = io.ReadFull(c, b)
			heard <- string(b)
		}()
	}
	for range 20 {
		trip(t, others, "goes on")
	}
	require.Empty(t, heard)
	r.Resume(1)
	r.Resume(1)
	require.Equal(t, "waits", <-heard)
	require.Equal(t, "waits", <-heard)
	r.Pause(0)
	_, err := io.WriteString(to, "never")
	require.NoError(t, err)
	require.NoError(t, r.Close(), "even while a replica is paused")
}

// A relay that cannot have namespaces fails, and does not fall back to loopback.
func TestRelayInNamespaces(t *testing.T) {
	relay := func(replicas int) *Relay {
		p, err := Config{Bandwidth: 10}.Places(replicas)
		require.NoError(t, err)
		p.Namespaces = true
		r := NewRelay(p)
		t.Cleanup(func() { require.NoError(t, r.Close()) })
		return r
	}
	_, err := relay(127).Replica(0, nil)
	require.ErrorContains(t, err, "254 hosts in network namespaces")

	r := relay(1)
	if r.err != nil {
		t.Skip(r.err)
	}
	require.IsType(t, new(network.Tunnel), r.carrier)
}

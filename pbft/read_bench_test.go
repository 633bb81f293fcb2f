package pbft_test

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// BenchmarkRead has 16 callers read one after the other, through Replica.Read and through one client. The two take turns of
// 100 ms, and each iteration is one pair of turns. Four replicas in this process are linked by TLS on loopback.
func BenchmarkRead(b *testing.B) {
	for name, newApp := range map[string]func() pbft.Application{
		"querier": func() pbft.Application { return &sleeper{counter: new(counter)} },
		"viewer":  func() pbft.Application { return &viewer{counter: new(counter)} },
	} {
		b.Run(name, func(b *testing.B) {
			member, remote := startForReads(b, newApp)
			var byMember, byClient int64
			for b.Loop() {
				byMember += countReads(b, member.Read)
				byClient += countReads(b, remote.Read)
			}
			seconds := b.Elapsed().Seconds() / 2
			b.ReportMetric(float64(byMember)/seconds, "member-reads/s")
			b.ReportMetric(float64(byClient)/seconds, "client-reads/s")
			b.ReportMetric(float64(byMember)/float64(byClient), "member/client")
		})
	}
}

func startForReads(b *testing.B, newApp func() pbft.Application) (*pbft.Replica, *client.Client) {
	c := newCluster(b, 4, nil)
	var listeners []net.Listener
	for _, key := range c.keys {
		l, err := new(net.ListenConfig).Listen(b.Context(), "tcp", "127.0.0.1:0")
		require.NoError(b, err)
		listeners = append(listeners, l)
		c.members[key.Public()] = l.Addr().String()
	}
	c.tune = func(cfg *pbft.Config) {
		cfg.Application = newApp()
		cfg.Connect = tcp.Connect(c.keys[cfg.Self].TLSKey(), c.members, listeners[cfg.Self])
	}
	c.startAll()
	c.submit(1, "write")

	key, err := crypto.Generate(rand.Reader)
	require.NoError(b, err)
	remote, err := client.New(client.Config{
		Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler),
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return tcp.Connect(key.TLSKey(), c.members, nil)(h, up)
		},
	})
	require.NoError(b, err)
	b.Cleanup(func() { _ = remote.Close() })
	_, err = remote.Read(b.Context(), nil)
	require.NoError(b, err)
	return c.reps[1], remote
}

// countReads returns how many reads 16 callers complete in one turn.
func countReads(b *testing.B, read func(context.Context, []byte) ([]byte, error)) int64 {
	var (
		count   atomic.Int64
		over    atomic.Bool
		callers sync.WaitGroup
	)
	time.AfterFunc(100*time.Millisecond, func() { over.Store(true) })
	for range 16 {
		callers.Go(func() {
			for !over.Load() {
				if _, err := read(b.Context(), nil); err != nil {
					b.Error(err)
					return
				}
				count.Add(1)
			}
		})
	}
	callers.Wait()
	return count.Load()
}

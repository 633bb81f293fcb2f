package pbft_test

import (
	"crypto/rand"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/server/overview"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// startWithFaulty starts a cluster whose frames take a hop, with members that behave as 'bench --faulty' describes.
func (c *cluster) startWithFaulty(parameters string, term, hop time.Duration, tune func(*pbft.Config)) {
	member, err := faulty.Parse(parameters, len(c.keys))
	require.NoError(c.t, err)
	c.t.Cleanup(func() { time.Sleep(time.Minute) }) // delayed frames outlive their senders
	hosts := make([]inject.Replica, len(c.keys))
	c.tune = func(cfg *pbft.Config) {
		cfg.Term = member.Term(int(cfg.Self), term)
		tune(cfg)
		host := &hosts[cfg.Self]
		host.Member = member.Includes(int(cfg.Self))
		host.Delay = func(transport.Peer, int) time.Duration { return hop }
		require.NoError(c.t, host.Configure(cfg))
	}
	c.startAll()
	c.rest()
	for _, i := range member.Replicas {
		hosts[i].Started(c.reps[i])
		require.NoError(c.t, hosts[i].Fail(benchmarks.Failure(faulty.Prefix+parameters)))
	}
}

// dialFromAfar returns a client with default timeouts, whose frames take a hop.
func (c *cluster) dialFromAfar(hop time.Duration) *client.Client {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(c.t, err)
	delay := func(transport.Peer, int) time.Duration { return hop }
	join := func(cfg transport.Config) (transport.Endpoint, error) { return c.net.JoinClient(key.Public(), cfg) }
	k, err := client.New(client.Config{
		Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler),
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return inject.FarClient(transport.Config{Members: c.members, Handler: h, OnUp: up}, delay, delay, join)
		},
	})
	require.NoError(c.t, err)
	return k
}

// loadFromAfar starts such a client, which pauses between its operations until the test ends.
func (c *cluster) loadFromAfar(hop, pause time.Duration) {
	k := c.dialFromAfar(hop)
	done := make(chan struct{})
	c.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		defer k.Close()
		for c.t.Context().Err() == nil {
			_, _ = k.Do(c.t.Context(), []byte{1})
			time.Sleep(pause)
		}
	}()
}

// askOverview does what 'twothirds status' does.
func (c *cluster) askOverview() *overview.Overview {
	epochs, err := c.genesis.Epochs(crypto.Ed25519{}, nil)
	require.NoError(c.t, err)
	dial := func(cfg transport.Config) (setup.Endpoint, error) { return c.net.JoinClient(transport.Peer{1}, cfg) }
	got, err := overview.Ask(c.t.Context(), &setup.Cluster{Genesis: c.genesis, Epochs: epochs, Members: c.members}, dial, time.Second)
	require.NoError(c.t, err)
	return got
}

// Real clients give the backups enough to see, although their timeouts adapt to a slow primary (spec S7).
func TestStatusNamesASlowPrimary(t *testing.T) {
	longtest.Slow(t)
	const term, hop = 4 * time.Second, 25 * time.Millisecond
	for name, tc := range map[string]struct {
		parameters string
		want       []message.ReplicaID
	}{
		"correct":           {"replicas=1", nil},
		"wastes its term":   {"replicas=1,direct=omit,forwarded=omit,overdue=omit,filler=5,overstay", []message.ReplicaID{1}},
		"delays everything": {"replicas=1,direct=1200ms,forwarded=1200ms,overdue=950ms,filler=5,overstay", []message.ReplicaID{1}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 4, nil)
				c.virtual = true
				c.startWithFaulty(tc.parameters, term, hop, func(*pbft.Config) {})
				c.loadFromAfar(hop, 300*time.Millisecond)

				time.Sleep(18 * term)
				got := c.askOverview()

				var named []message.ReplicaID
				for _, s := range got.Slow {
					named = append(named, s.Replica)
				}
				require.Equal(t, tc.want, named, got.Notes)
			})
		})
	}
}

// pausingApp sleeps in its next block once it is armed.
type pausingApp struct {
	pbft.Application

	armed atomic.Bool
}

func (a *pausingApp) Execute(b *pbft.Block) [][]byte {
	if a.armed.Swap(false) {
		time.Sleep(1200 * time.Millisecond)
	}
	return a.Application.Execute(b)
}

// Periodic snapshots may pause all applications in the same member's turn of each round (spec S7).
func TestStatusBlamesNoPrimaryForPauses(t *testing.T) {
	longtest.Slow(t)
	const term, hop = 3 * time.Second, 5 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, nil)
		c.virtual, c.genesis.Interval = true, 4
		var apps [4]pausingApp
		c.startWithFaulty("replicas=1", term, hop, func(cfg *pbft.Config) {
			apps[cfg.Self].Application = cfg.Application
			cfg.Application = &apps[cfg.Self]
		})
		for range 12 {
			c.loadFromAfar(hop, 400*time.Millisecond)
			time.Sleep(33 * time.Millisecond) // each operation gets its own block, so that a pause fills the window
		}

		for range 4 {
			c.await("the turn of replica 1", func() bool { return c.reps[0].Status().Primary == 1 })
			for i := range apps {
				apps[i].armed.Store(true)
			}
			time.Sleep(2 * term)
		}

		require.Empty(t, c.askOverview().Slow)
	})
}

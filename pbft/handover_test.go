package pbft_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// The times in this file are virtual.
const (
	hop        = 200 * time.Microsecond // what a replica takes to receive a frame, so that operations are in flight
	beat       = 25 * time.Millisecond  // each client sends an operation this often
	belowTimer = 12 * time.Millisecond  // shorter than every timer of replicas and clients
)

func withHops(cfg *pbft.Config) {
	connect := cfg.Connect
	cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
		return connect(func(from transport.Peer, data []byte) { time.Sleep(hop); h(from, data) }, up)
	}
}

// steadyLoad starts enough clients for them to choose repliers (spec H2). The function that it returns stops them, and
// returns the longest latency.
func (c *cluster) steadyLoad() (stop func() time.Duration) {
	var (
		wg      sync.WaitGroup
		longest [8]time.Duration
	)
	ctx, cancel := context.WithCancel(context.Background())
	for i := range longest {
		key, err := crypto.Generate(rand.Reader)
		require.NoError(c.t, err)
		k, err := client.New(client.Config{
			Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler),
			Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
				return c.net.JoinClient(key.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
			},
		})
		require.NoError(c.t, err)
		_, err = k.Do(ctx, []byte("open"))
		require.NoError(c.t, err)
		wg.Go(func() {
			defer k.Close()
			for ctx.Err() == nil {
				sleepToBeat(0)
				start := time.Now()
				if _, err := k.Do(ctx, []byte("op")); err != nil && ctx.Err() == nil {
					c.t.Error(err)
				}
				longest[i] = max(longest[i], time.Since(start))
			}
		})
	}
	return func() (most time.Duration) {
		cancel()
		wg.Wait()
		for _, d := range longest {
			most = max(most, d)
		}
		return most
	}
}

func sleepToBeat(offset time.Duration) {
	time.Sleep(time.Until(time.Now().Truncate(beat).Add(beat + offset)))
}

// In a rolling restart no operation waits for a timer, whether the replica that stops is the primary or a replier, and
// whatever stage the operations have reached. Each stop of a primary costs one view (spec V8, H4).
func TestRollingRestartNeedsNoTimer(t *testing.T) {
	longtest.Slow(t)
	for _, x := range []struct {
		order    []int
		unsigned bool
		views    message.View
	}{{[]int{0, 1, 2, 3}, false, 4}, {[]int{3, 2, 1, 0}, false, 1}, {[]int{0, 3, 1, 2}, true, 3}} {
		t.Run(fmt.Sprint(x.order), func(t *testing.T) {
			inBubble(t, 4, withHops, func(t *testing.T, c *cluster) {
				c.genesis.Unsigned = x.unsigned
				c.startAll()
				c.rest()
				stop := c.steadyLoad()
				time.Sleep(10 * beat)
				for k, i := range x.order {
					sleepToBeat(time.Duration(3*k) * hop)
					require.NoError(t, c.reps[i].Close())
					require.Zero(t, c.reps[i].Status().Stats.Suspects)
					time.Sleep(4 * beat)
					c.start(i, false)
					time.Sleep(12 * beat)
				}
				require.Less(t, stop(), belowTimer)
				c.settle()
				for _, r := range c.reps {
					require.Equal(t, x.views, r.Status().View)
					require.Zero(t, r.Status().Stats.Suspects)
				}
			})
		})
	}
}

// Spec V8: Close waits for no timeout if there is nobody to hand over to, and for a bounded time if the others are
// connected and do nothing.
func TestHandoverIsBounded(t *testing.T) {
	closing := func(t *testing.T, c *cluster, ids ...int) time.Duration {
		start := time.Now()
		var wg sync.WaitGroup
		for _, i := range ids {
			wg.Go(func() {
				if err := c.reps[i].Close(); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		return time.Since(start)
	}
	t.Run("all at once", func(t *testing.T) {
		inBubble(t, 4, withHops, func(t *testing.T, c *cluster) {
			c.startAll()
			c.rest()
			require.Less(t, closing(t, c, 0, 1, 2, 3), 100*time.Millisecond)
		})
	})
	t.Run("cut off", func(t *testing.T) {
		inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
			c.startAll()
			c.rest()
			c.cut(0)
			require.Zero(t, closing(t, c, 0))
		})
	})
	t.Run("others paused", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			pause, resume := make(chan struct{}), make(chan struct{})
			defer close(resume)
			c := newCluster(t, 4, func(cfg *pbft.Config) {
				connect, backup := cfg.Connect, cfg.Self != 0
				cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
					return connect(func(from transport.Peer, data []byte) {
						select {
						case <-pause:
							if backup {
								<-resume
							}
						default:
						}
						h(from, data)
					}, up)
				}
			})
			c.virtual = true
			c.startAll()
			c.rest()
			close(pause)
			require.LessOrEqual(t, closing(t, c, 0), time.Second)
		})
	})
}

// crowded is an endpoint with many idle clients. Each frame for one of them takes a hop.
type crowded struct {
	transport.Endpoint
	told *atomic.Int32
}

const idleClients = 1000

var idleClient = transport.Peer{1}

func (c crowded) Links() []transport.Link {
	idle := transport.Link{Peer: idleClient, Role: transport.Client, Connected: true}
	return append(c.Endpoint.Links(), slices.Repeat([]transport.Link{idle}, idleClients)...)
}

func (c crowded) Send(to transport.Peer, f transport.Frame) bool {
	if to != idleClient {
		return c.Endpoint.Send(to, f)
	}
	time.Sleep(hop)
	c.told.Add(1)
	return true
}

// A new view does not wait until all clients have been told of it (spec X2).
func TestManyClientsDelayNoNewView(t *testing.T) {
	var told [4]atomic.Int32
	inBubble(t, 4, func(cfg *pbft.Config) {
		connect, count := cfg.Connect, &told[cfg.Self]
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			e, err := connect(h, up)
			return crowded{e, count}, err
		}
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		c.rest()
		start := time.Now()
		wait := make(chan error)
		go func() { wait <- c.reps[0].Close() }()
		synctest.Wait()
		_, err := c.reps[1].Submit(t.Context(), []byte("op"))
		took := time.Since(start)
		require.NoError(t, errors.Join(err, <-wait))
		require.Less(t, took, belowTimer)
		time.Sleep(2 * idleClients * hop)
		require.EqualValues(t, idleClients, told[2].Load())
	})
}

// Primaries yields the current primary, skips those that a slow caller has missed, and ends with the reason.
func TestPrimaries(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		c.rest()
		var seen []pbft.Primary
		for p, err := range c.reps[3].Primaries(t.Context()) {
			if err != nil {
				require.ErrorIs(t, err, pbft.ErrClosed)
				break
			}
			seen = append(seen, p)
			if p.View > 0 {
				require.NoError(t, c.reps[3].Close())
				continue
			}
			for i := range 2 {
				c.restart(i)
				c.rest()
			}
		}
		require.Equal(t, []pbft.Primary{{}, {ID: 2, View: 2}}, seen)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var errs []error
		for _, err := range c.reps[0].Primaries(ctx) {
			errs = append(errs, err)
		}
		require.Equal(t, []error{nil, context.DeadlineExceeded}, errs)
	})
}

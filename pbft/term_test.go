package pbft_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// The times in this file are virtual.
const (
	termTimeout = time.Second
	shortTerm   = 4 * termTimeout
	termHop     = 40 * time.Millisecond // between replicas; it keeps the number of blocks small
)

// keepPrimary makes the term outlast a test that addresses replica 0 as the primary.
func keepPrimary(cfg *pbft.Config) { cfg.Term = time.Hour }

func withShortTerms(cfg *pbft.Config) {
	cfg.TimeoutMin = termTimeout
	cfg.Term = shortTerm
	slow(func(message.ReplicaID, transport.Peer, transport.Frame) time.Duration { return termHop })(cfg)
}

// writer is Client.Do or Replica.Submit.
type writer func(context.Context, []byte) ([]byte, error)

// newClient starts a client. With a long retryMin, its retransmissions come too late to hide a lost request.
func (c *cluster) newClient(retryMin time.Duration) writer {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(c.t, err)
	k, err := client.New(client.Config{
		Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler), RetryMin: retryMin,
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return c.net.JoinClient(key.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
		},
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = k.Close() })
	return k.Do
}

// writeFor keeps one operation of each writer in flight for a time, and returns all latencies. It checks that each
// operation succeeds, and that replica 0 executes it exactly once.
func (c *cluster) writeFor(d time.Duration, writers ...writer) (latencies []time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d+waitMax)
	defer cancel()
	before, _ := c.apps[0].state()
	end := time.Now().Add(d)
	each := make([][]time.Duration, len(writers))
	var wg sync.WaitGroup
	for i, write := range writers {
		wg.Go(func() {
			for start := time.Now(); start.Before(end); start = time.Now() {
				_, err := write(ctx, []byte{1})
				if !assert.NoError(c.t, err, "writer %d", i) {
					return
				}
				each[i] = append(each[i], time.Since(start))
			}
		})
	}
	wg.Wait()
	c.rest()
	latencies = slices.Concat(each...)
	after, _ := c.apps[0].state()
	require.Len(c.t, latencies, int(after-before))
	return latencies
}

// requireOnlyHandovers checks that the primary has changed, and only at the end of a term.
func (c *cluster) requireOnlyHandovers() {
	synctest.Wait()
	for i, r := range c.reps {
		s := r.Status()
		require.NotZero(c.t, s.View, "replica %d", i)
		require.EqualValues(c.t, s.View, s.Stats.Handovers, "replica %d: %s", i, core.Why(s.Left))
		require.Zero(c.t, s.Stats.Suspects, "replica %d", i)
	}
}

// No operation is lost in a hand-over or waits for a timer, whether a client, the old primary, its successor or another
// backup has submitted it (spec T8, T9, X2).
func TestHandoversLoseNoOperation(t *testing.T) {
	longtest.Slow(t)
	for _, unsigned := range []bool{false, true} {
		t.Run(fmt.Sprint("unsigned=", unsigned), func(t *testing.T) {
			inBubble(t, 4, withShortTerms, func(t *testing.T, c *cluster) {
				c.genesis.Unsigned = unsigned
				c.startAll()
				c.rest()

				latencies := c.writeFor(5*shortTerm/2, c.newClient(termTimeout), c.reps[0].Submit, c.reps[1].Submit)

				require.Less(t, slices.Max(latencies), termTimeout/2)
				require.EqualValues(t, 2, c.reps[0].Status().View)
				c.requireOnlyHandovers()
			})
		})
	}
}

// starveSuccessor has short terms, and keeps all blocks from replica 1 until the returned function is called.
func (c *cluster) starveSuccessor() (feed func()) {
	var fed atomic.Bool
	c.tune = func(cfg *pbft.Config) {
		withShortTerms(cfg)
		slow(func(_ message.ReplicaID, to transport.Peer, f transport.Frame) time.Duration {
			block := f.Class == transport.Bulk || message.Kind(f.Data[0]) == message.KindPrePrepare
			if block && to == c.keys[1].Public() && !fed.Load() {
				return time.Hour
			}
			return 0
		})(cfg)
	}
	return func() { fed.Store(true) }
}

// A hand-over passes over a successor that is down, or has returned and is far behind. It does not wait for a timeout
// (spec V8, V9).
func TestHandoverSkipsSuccessor(t *testing.T) {
	longtest.Slow(t)
	for _, returns := range []bool{false, true} {
		t.Run(fmt.Sprint("returns=", returns), func(t *testing.T) {
			inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
				c.genesis.Interval = 2
				c.starveSuccessor()
				c.startAll()
				c.rest()
				require.NoError(t, c.reps[1].Close())
				c.blocks(0, 8)
				if returns {
					c.start(1, false)
				}

				latencies := c.writeFor(shortTerm, c.reps[0].Submit)

				require.Less(t, slices.Max(latencies), termTimeout)
				s := c.reps[0].Status()
				require.EqualValues(t, 2, s.View)
				require.EqualValues(t, 1, s.Stats.Handovers)
			})
		})
	}
}

// A primary cannot cancel its successor's term by keeping blocks from it, even if pulling them takes longer than a
// timeout (spec V8, T1).
func TestStarvedSuccessorKeepsItsTerm(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		feed := c.starveSuccessor()
		starve := c.tune
		c.tune = func(cfg *pbft.Config) {
			starve(cfg)
			if cfg.Self == 1 {
				keepPrimary(cfg) // If a pull is repeated, a short term would end as planned before the test does.
			}
		}
		c.startAll()
		c.rest()
		time.AfterFunc(shortTerm+2*termTimeout, feed)

		c.writeFor(shortTerm+termTimeout, c.reps[2].Submit)

		for _, r := range c.reps {
			require.EqualValues(t, 1, r.Status().View)
			require.Zero(t, r.Status().Stats.Suspects)
		}
	})
}

// The terms that a replica has missed do not lengthen its timeout, so its own term ends when the others expect (spec
// T3).
func TestMissedTermsRaiseNoTimeout(t *testing.T) {
	inBubble(t, 4, withShortTerms, func(t *testing.T, c *cluster) {
		c.startAll()
		c.rest()
		require.NoError(t, c.reps[3].Close())
		for c.reps[0].Status().View < 5 {
			c.submit(0, "load")
			c.rest()
		}

		c.start(3, false)
		c.settle()
		c.rest()

		s := c.reps[3].Status()
		require.GreaterOrEqual(t, s.View, message.View(5))
		require.Equal(t, termTimeout, s.Timeout)
	})
}

// slowCounter takes longer than a timeout for each block.
type slowCounter struct{ *counter }

func (a slowCounter) Execute(b *pbft.Block) [][]byte {
	time.Sleep(3 * termTimeout / 2)
	return a.counter.Execute(b)
}

// A slow application fills the window, so that requests wait for several timeouts. No primary is blamed (spec T1).
func TestSlowApplicationCausesOnlyHandovers(t *testing.T) {
	tune := func(cfg *pbft.Config) {
		withShortTerms(cfg)
		cfg.Term = 3 * shortTerm
		cfg.BlockRequests = 1
		cfg.Application = slowCounter{cfg.Application.(*counter)}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.genesis.Interval = 2
		c.separateRequests()
		c.startAll()
		c.rest()

		c.writeFor(7*shortTerm, slices.Repeat([]writer{c.reps[0].Submit, c.reps[3].Submit}, 4)...)

		c.requireOnlyHandovers()
	})
}

// Signers that take a tenth of a timeout for each signature cause no other view change than hand-overs (spec T1, D4).
func TestSlowSignersCauseOnlyHandovers(t *testing.T) {
	longtest.Slow(t)
	tune := func(cfg *pbft.Config) {
		withShortTerms(cfg)
		cfg.Term = 4 * shortTerm // above four timeouts, which the signers lengthen differently at each replica
		key := cfg.Key
		cfg.Key = signing.Func{Key: key.Public(), Do: func(msg []byte) ([]byte, error) {
			time.Sleep(termTimeout / 10)
			return key.Sign(msg)
		}}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.genesis.Unsigned = false
		c.startAll()
		c.rest()

		c.writeFor(6*shortTerm, c.newClient(termTimeout), c.reps[0].Submit)

		c.requireOnlyHandovers()
	})
}

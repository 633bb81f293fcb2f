package pbft_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// These tests are about spec T12 and Q4, and run in virtual time.

// laborious takes as many milliseconds for an operation or a query as its first byte says.
type laborious struct {
	slower time.Duration // for each query
}

func (*laborious) Execute(b *pbft.Block) [][]byte {
	return b.Each(func(op pbft.Op, _ *pbft.Budget) []byte {
		time.Sleep(time.Duration(op.Data[0]) * time.Millisecond)
		return nil
	})
}

func (*laborious) Digest() pbft.Digest { return pbft.Digest{} }

func (a *laborious) Query(q pbft.Query) ([]byte, error) {
	time.Sleep(time.Duration(q.Data[0])*time.Millisecond + a.slower)
	return q.Data, nil
}

func withLaborious(t *testing.T, skew time.Duration, f func(*testing.T, *cluster)) {
	tune := func(cfg *pbft.Config) { cfg.Application = &laborious{time.Duration(cfg.Self) * skew} }
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.genesis.Unsigned, c.genesis.Level, c.genesis.Interval = false, message.NewestLevel(), 128
		t.Cleanup(func() { time.Sleep(time.Minute) }) // delayed frames outlive their senders
		c.startAll()
		synctest.Wait()
		f(t, c)
	})
}

// demand is what one client keeps in flight.
type demand struct {
	call         func(*client.Client, context.Context, [][]byte) ([][]byte, []error)
	calls, each  int
	milliseconds byte
}

var doAll, readAll = (*client.Client).DoAll, (*client.Client).ReadAll

// impose starts a client that counts its finished calls until the test ends.
func (c *cluster) impose(d demand, finished *atomic.Int64) *client.Client {
	k, ctx := c.dialFromAfar(time.Millisecond), c.t.Context()
	var callers sync.WaitGroup
	c.t.Cleanup(func() {
		callers.Wait()
		_ = k.Close()
	})
	list := slices.Repeat([][]byte{{d.milliseconds}}, d.each)
	for range d.calls {
		callers.Go(func() {
			for ctx.Err() == nil {
				_, errs := d.call(k, ctx, list)
				if errs == nil {
					finished.Add(1)
				}
			}
		})
	}
	return k
}

// Eight clients keep the executor busy with 125 calls a second, of which a ninth client's double share leaves 100.
func TestGreedyClientGetsItsShare(t *testing.T) {
	longtest.Slow(t)
	writer, reader := demand{doAll, 2, 8, 1}, demand{readAll, 2, 8, 1}
	for name, x := range map[string]struct{ others, greedy demand }{
		"bundles":              {writer, demand{doAll, 8, 64, 1}},
		"expensive operations": {writer, demand{doAll, 4, 1, 40}},
		"reads beside writers": {writer, demand{readAll, 4, 4, 4}},
		"reads beside readers": {reader, demand{readAll, 4, 1, 30}},
	} {
		t.Run(name, func(t *testing.T) {
			withLaborious(t, 0, func(t *testing.T, c *cluster) {
				var others, greedy atomic.Int64
				for range 8 {
					c.impose(x.others, &others)
				}
				time.Sleep(2 * time.Second)
				require.Zero(t, c.reps[0].Status().Stats.Held, "equal clients")

				c.impose(x.greedy, &greedy)
				time.Sleep(3 * time.Second)
				others.Store(0)
				greedy.Store(0)
				time.Sleep(5 * time.Second)

				require.Greater(t, others.Load(), int64(5*75), "long requests are indivisible, and cost a little more")
				require.Positive(t, greedy.Load())
				s := c.reps[1].Status()
				require.EqualValues(t, s.View, s.Stats.Handovers, "nobody is deposed")
				require.LessOrEqual(t, s.Stats.Handovers, uint64(2), "it complains only until it knows its latency (spec T13)")
			})
		})
	}
}

// The reads time out and are ordered. One request then holds seconds of queries, and the replicas run out of time at different ones.
func TestOrderedQueriesLeaveTimeForWrites(t *testing.T) {
	longtest.Slow(t)
	withLaborious(t, time.Millisecond, func(t *testing.T, c *cluster) {
		var writes, reads atomic.Int64
		c.impose(demand{doAll, 1, 1, 0}, &writes)
		c.impose(demand{readAll, 64, 1, 250}, new(atomic.Int64))
		reader := c.impose(demand{readAll, 1000, 1, 10}, &reads)

		for range 10 {
			time.Sleep(1500 * time.Millisecond)
			require.Positive(t, writes.Swap(0))
		}

		require.Positive(t, reader.Status().Reads.Ordered)
		require.Greater(t, reads.Load(), int64(50))
		for _, r := range reader.Status().Replicas {
			require.Zero(t, r.Disagreed)
		}
	})
}

package pbft_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// A replica that was away is back within seconds although the others, 50 ms from it and from each other, go on deciding
// nearly as fast as one pull at a time brings (spec N9). The primary, whose links carry all proposals, sends few of the
// blocks.
func TestAwayUnderLoad(t *testing.T) {
	longtest.Slow(t)
	answers := away(t, func(message.ReplicaID) bool { return false })
	require.Less(t, 4*answers[0].Load(), answers[1].Load()+answers[2].Load())
}

// The primary sends them all if no backup does.
func TestAwayUnderLoadWithThePrimaryAlone(t *testing.T) {
	longtest.Slow(t)
	away(t, func(id message.ReplicaID) bool { return id != 0 })
}

// One that answers no pulls does not keep it out: alone it would take every third pull.
func TestAwayUnderLoadBesideSilence(t *testing.T) {
	longtest.Slow(t)
	away(t, func(id message.ReplicaID) bool { return id == 1 })
}

// away returns how many answers to pulls each replica has sent.
func away(t *testing.T, withholds func(message.ReplicaID) bool) *[4]atomic.Int64 {
	answers := new([4]atomic.Int64)
	far := slow(func(from message.ReplicaID, _ transport.Peer, f transport.Frame) time.Duration {
		if isBlocks(f) {
			answers[from].Add(1)
			if withholds(from) {
				return time.Hour
			}
		}
		return 50 * time.Millisecond
	})
	inBubble(t, 4, far, func(t *testing.T, c *cluster) {
		c.startAll()
		ctx, stop := context.WithCancel(t.Context())
		defer c.rest() // for what is under way
		defer stop()
		var next func()
		next = func() {
			if ctx.Err() == nil {
				time.AfterFunc(4*time.Millisecond, next)
				_, _ = c.reps[0].Submit(ctx, []byte("one"))
			}
		}
		go next()
		c.await("all at work", func() bool { return c.reps[3].Status().Executed > 16 })
		require.NoError(t, c.reps[3].Close())
		for range 6 {
			c.rest()
		}
		behind := func() message.Seq { return c.reps[0].Status().Executed - c.reps[3].Status().Executed }
		require.Greater(t, behind(), message.Seq(500))
		c.start(3, false)
		start := time.Now()
		c.await("back at the tip", func() bool { return behind() < 50 })
		t.Log(time.Since(start))
		require.Less(t, time.Since(start), 6*time.Second)
	})
	return answers
}

// A replica that catches up replies only for the last window of blocks, because clients have the results of older ones
// from other members. It still has those for a client that asks (spec X2).
func TestAwayAnswersNobodyTwice(t *testing.T) {
	longtest.Slow(t)
	// No block is old until a weak quorum has sent its status, and without a delay one member's blocks can come first.
	statusesFirst := slow(func(_ message.ReplicaID, _ transport.Peer, f transport.Frame) time.Duration {
		if isBlocks(f) {
			return time.Millisecond
		}
		return 0
	})
	inBubble(t, 4, statusesFirst, func(t *testing.T, c *cluster) {
		c.startAll()
		r := newRemote(t, c)
		session := r.open(0)
		require.NoError(t, c.reps[3].Close())
		const operations = 100
		ask := func(replica int, number uint64) *message.Reply {
			return r.ask(replica, message.Request{Session: session, Number: number, Op: []byte("one")})
		}
		for number := range uint64(operations) {
			ask(0, number+1)
		}
		synctest.Wait()
		for len(r.replies) > 0 {
			<-r.replies
		}
		c.start(3, false)
		c.await("back at the tip", func() bool { return c.reps[3].Status().Executed == c.reps[0].Status().Executed })
		synctest.Wait()
		window := 2 * c.genesis.Interval
		require.Len(t, r.replies, int(window))
		require.Equal(t, c.reps[3].Status().Executed-window+1, (<-r.replies).Seq)
		require.Equal(t, message.ReplyOK, ask(3, operations).Code)
	})
}

func isBlocks(f transport.Frame) bool {
	m, err := wire.Decode(slices.Clone(f.Data))
	return err == nil && m.Kind() == message.KindBlocks
}

package pbft_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// filterFrames has the replicas ignore the frames for which ignore returns true.
func filterFrames(ignore func(at message.ReplicaID, kind message.Kind) bool) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		connect := cfg.Connect
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return connect(func(from transport.Peer, data []byte) {
				if !ignore(cfg.Self, message.Kind(data[0])) {
					h(from, data)
				}
			}, up)
		}
	}
}

// A member's reads add no block and run only there, although another member is down. They outlast the burst of their
// allowance (spec Q9).
func TestReadStaysLocal(t *testing.T) {
	withViews(t, 4, nil, func(t *testing.T, c *cluster, apps []*viewer) {
		c.submit(0, "abc")
		c.rest()
		c.cut(3)
		before := c.reps[1].Status().Executed

		const reads = 3000
		for range reads {
			answer, err := c.reps[1].Read(t.Context(), nil)
			require.NoError(t, err)
			require.Equal(t, number(3), answer)
		}

		require.Equal(t, before, c.reps[1].Status().Executed)
		require.EqualValues(t, reads, apps[1].calls.Load())
		require.Zero(t, apps[0].calls.Load()+apps[2].calls.Load())
		_, err := c.reps[1].Read(t.Context(), []byte("wrong"))
		require.ErrorIs(t, err, pbft.ErrQuery)
	})
}

// A member that is cut off does not read, and its next read shows what it has missed (spec Q9).
func TestReadNeedsAQuorum(t *testing.T) {
	withViews(t, 4, nil, func(t *testing.T, c *cluster, _ []*viewer) {
		c.rest()
		c.cut(2)
		c.submit(0, "abc")

		_, err := c.reps[2].Read(within(t, 30*time.Second), nil)
		require.ErrorIs(t, err, pbft.ErrNoQuorum)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		c.heal(2)
		answer, err := c.reps[2].Read(t.Context(), nil)
		require.NoError(t, err)
		require.Equal(t, number(3), answer)
	})
}

// A member that gets no COMMITs hears the others' read points, and waits until it has executed that far (spec Q9).
func TestReadWaitsForItsOwnExecution(t *testing.T) {
	var lags atomic.Bool
	withViews(t, 4, filterFrames(func(at message.ReplicaID, kind message.Kind) bool {
		return at == 2 && lags.Load() && kind != message.KindReadPoint
	}), func(t *testing.T, c *cluster, _ []*viewer) {
		c.rest()
		lags.Store(true)
		c.submit(0, "abc")
		time.AfterFunc(time.Second, func() { lags.Store(false) })

		answer, err := c.reps[2].Read(t.Context(), nil)

		require.NoError(t, err)
		require.Equal(t, number(3), answer)
	})
}

// Beside members that do not know the question, as those of release 0.9, reads go through the log. Those members are rarely
// asked, and no application sees the empty query (spec Q9).
func TestReadBesideOlderMembers(t *testing.T) {
	var questions atomic.Int64
	withViews(t, 4, filterFrames(func(at message.ReplicaID, kind message.Kind) bool {
		if at == 0 && kind == message.KindFetchPoint {
			questions.Add(1)
		}
		return kind == message.KindFetchPoint
	}), func(t *testing.T, c *cluster, apps []*viewer) {
		const reads = 50
		for i := range reads {
			c.submit(i%4, "a")
			answer, err := c.reps[2].Read(t.Context(), nil)
			require.NoError(t, err)
			require.Equal(t, number(uint64(i+1)), answer)
		}

		require.EqualValues(t, 2, questions.Load())
		require.EqualValues(t, reads, apps[2].calls.Load())
		require.Zero(t, apps[0].calls.Load())
	})
}

// The primary's link is never paused, but its questions are answered only within its allowance (spec Q9, D6).
func TestFloodOfQuestionsIsNotAnswered(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.genesis.Unsigned = false
		for i := 1; i < 4; i++ {
			c.start(i, true)
		}
		var answers atomic.Int64
		primary, err := c.net.Join(c.keys[0].Public(), transport.Config{Members: c.members, Handler: func(_ transport.Peer, frame []byte) {
			if message.Kind(frame[0]) == message.KindReadPoint {
				answers.Add(1)
			}
		}})
		require.NoError(t, err)
		defer primary.Close()
		c.rest()

		for id := range uint64(3000) {
			primary.Send(c.keys[1].Public(), transport.Frame{Data: encoded(t, &message.FetchPoint{ID: id})})
			synctest.Wait()
		}

		require.EqualValues(t, 2501, answers.Load())
	})
}

// Read fails at once without a Querier, and ends when the replica stops.
func TestReadEnds(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.start(0, true)
		_, err := c.reps[0].Read(t.Context(), nil)
		require.ErrorIs(t, err, pbft.ErrNoQuery)

		c.tune = func(cfg *pbft.Config) { cfg.Application = &sleeper{counter: new(counter)} }
		c.start(1, true)
		time.AfterFunc(time.Second, func() { _ = c.reps[1].Close() })
		for range 2 {
			_, err = c.reps[1].Read(t.Context(), nil)
			require.ErrorIs(t, err, pbft.ErrClosed)
		}
	})
}

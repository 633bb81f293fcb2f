package pbft_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/leveltest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// querier is an application whose Query the test supplies.
type querier struct {
	pbft.Application
	query func(pbft.Query) ([]byte, error)
}

func (a querier) Query(q pbft.Query) ([]byte, error) { return a.query(q) }

// alone runs f on a cluster of one replica with the given Query.
func alone(t *testing.T, query func(*cluster, pbft.Query) ([]byte, error), f func(*testing.T, *cluster, *pbft.Replica)) {
	inBubble(t, 1, nil, func(t *testing.T, c *cluster) {
		c.tune = func(cfg *pbft.Config) {
			cfg.Application = querier{cfg.Application, func(q pbft.Query) ([]byte, error) { return query(c, q) }}
		}
		c.startAll()
		f(t, c, c.reps[0])
	})
}

// A local query sees the replica's own writes and belongs to the caller. An error, a panic or a re-entrant call fails
// only that query (spec Q4).
func TestLocalQuery(t *testing.T) {
	errMissing, state := errors.New("no such key"), make([]byte, 1)
	alone(t, func(c *cluster, q pbft.Query) ([]byte, error) {
		switch string(q.Data) {
		case "error":
			return state, errMissing
		case "panic":
			panic("boom")
		case "again":
			return c.reps[0].Query(context.Background(), nil)
		case "who":
			return q.Client[:], nil
		}
		sum, _ := c.apps[0].state()
		state[0] = byte(sum)
		return state, nil
	}, func(t *testing.T, c *cluster, r *pbft.Replica) {
		ask := func(query string) ([]byte, error) { return r.Query(t.Context(), []byte(query)) }
		answer, err := ask("error")
		require.ErrorIs(t, err, errMissing)
		require.Nil(t, answer)
		_, err = ask("panic")
		require.ErrorContains(t, err, "Query panicked")
		_, err = ask("again")
		require.ErrorIs(t, err, pbft.ErrReentrant)
		answer, _ = ask("who")
		require.Equal(t, c.keys[0].Public(), message.PublicKey(answer))

		c.submit(0, "one")
		first, _ := ask("sum")
		c.submit(0, "two")
		second, _ := ask("sum")
		require.Equal(t, [][]byte{{3}, {6}}, [][]byte{first, second})
	})
	inBubble(t, 1, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		_, err := c.reps[0].Query(t.Context(), nil)
		require.ErrorIs(t, err, pbft.ErrNoQuery)
	})
}

// A query whose context ends while it waits is never made. One that has begun keeps its own copy of the data. A stop
// ends the wait.
func TestLocalQueryEnds(t *testing.T) {
	var asked []string
	alone(t, func(_ *cluster, q pbft.Query) ([]byte, error) {
		time.Sleep(time.Second)
		asked = append(asked, string(q.Data))
		return nil, nil
	}, func(t *testing.T, c *cluster, r *pbft.Replica) {
		for _, text := range []string{"begun", "waiting"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			query := []byte(text)
			_, err := r.Query(ctx, query)
			cancel()
			clear(query)
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		c.rest()
		c.rest()
		require.Equal(t, []string{"begun"}, asked)

		time.AfterFunc(time.Millisecond, func() { _ = r.Close() })
		for range 2 {
			_, err := r.Query(t.Context(), nil)
			require.ErrorIs(t, err, pbft.ErrClosed)
		}
	})
}

// A faulty member sends query requests to the backups only: before their level, without a session, and to an
// application without a Query method. That causes neither suspicion nor evidence (spec Q3, T1, F5).
func TestQueryRequestsOfFaultyMember(t *testing.T) {
	for level := range uint32(2) {
		inBubble(t, 4, leveltest.Hold, func(t *testing.T, c *cluster) {
			c.genesis.Unsigned, c.genesis.Level = false, level
			for i := range 3 {
				c.start(i, true)
			}
			accomplice := newRemote(t, c)
			c.rest()
			session := accomplice.open(0)
			peer, err := c.net.Join(c.keys[3].Public(), transport.Config{Members: c.members, Handler: func(transport.Peer, []byte) {}})
			require.NoError(t, err)
			defer peer.Close()
			c.rest()
			m := new(message.Requests)
			for _, id := range []message.SessionID{session, {Seq: 1, Pos: 9}, {Seq: 9}} {
				r := message.Request{Type: message.RequestQuery, Client: accomplice.key.Public(), Session: id, Number: 1, Op: message.AppendBundle(nil, [][]byte{nil})}
				require.NoError(t, accomplice.door.SignRequest(accomplice.key, &r))
				m.List = append(m.List, r)
			}
			frame, err := wire.Append(nil, m)
			require.NoError(t, err)
			for _, key := range c.keys[1:3] {
				require.True(t, peer.Send(key.Public(), transport.Frame{Data: frame}))
			}
			synctest.Sleep(5 * time.Second)
			for _, r := range c.reps[:3] {
				s := r.Status()
				require.NoError(t, r.Err())
				require.Zero(t, s.Stats.Suspects+s.Frames.Refused)
				require.Empty(t, r.Evidence())
				require.EqualValues(t, 1+level, s.Executed, "from level 1 on, the valid request is ordered")
			}
		})
	}
}

// A restarted replica evaluates no queries of a client that has gone, whether it replays their block or has missed it
// (spec Q3).
func TestRestartSkipsQueriesOfAbsentClients(t *testing.T) {
	var calls atomic.Int64
	inBubble(t, 4, func(cfg *pbft.Config) {
		cfg.Application = querier{cfg.Application, func(pbft.Query) ([]byte, error) { calls.Add(1); return nil, nil }}
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		r := newRemote(t, c)
		c.rest()
		id := r.open(0)
		c.rest()
		require.NoError(t, c.reps[2].Close())
		r.ask(0, message.Request{Type: message.RequestQuery, Session: id, Number: 1, Op: message.AppendBundle(nil, [][]byte{nil})})
		c.rest()
		require.EqualValues(t, 3, calls.Load())
		require.NoError(t, r.net.Close())

		c.restart(1)
		c.start(2, false)
		later(5 * time.Second)

		require.EqualValues(t, 2, c.reps[1].Status().Executed)
		require.EqualValues(t, 2, c.reps[2].Status().Executed)
		require.EqualValues(t, 3, calls.Load())
	})
}

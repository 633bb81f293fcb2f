package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	storage "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// restorable is four real replicas that can be stopped and started with empty logs, which is a restore from a backup
// that was taken before the first block.
type restorable struct {
	t        *testing.T
	net      *memory.Network
	genesis  message.Genesis
	members  map[transport.Peer]string
	keys     [6]*crypto.PrivateKey // of the replicas, then of two clients
	replicas [4]*pbft.Replica

	mu       sync.Mutex
	executed map[string]int // by replica 1, in all its incarnations
}

// recording is a counter that reports each operation.
type recording struct {
	counter
	report func(op string)
}

func (r *recording) Execute(b *pbft.Block) [][]byte {
	for i := range b.Ops {
		r.report(string(b.Ops[i].Data))
	}
	return r.counter.Execute(b)
}

func newRestorable(t *testing.T, unsigned bool) *restorable {
	c := &restorable{
		t: t, net: memory.NewNetwork(), genesis: message.Genesis{Name: "test", Interval: 16, Unsigned: unsigned, Level: message.NewestLevel()},
		members: map[transport.Peer]string{}, executed: map[string]int{},
	}
	for i := range c.keys {
		c.keys[i] = generate(t)
	}
	for i := range c.replicas {
		key := c.keys[i].Public()
		c.members[key] = ""
		c.genesis.Members = append(c.genesis.Members, message.Member{ID: message.ReplicaID(i), Key: key, Power: 1})
	}
	t.Cleanup(func() { c.stop(0, 1, 2, 3) })
	return c
}

// start starts replicas with empty logs, as voters or as learners.
func (c *restorable) start(learn bool, list ...int) {
	for _, i := range list {
		key := c.keys[i]
		r, err := pbft.Start(pbft.Config{
			Genesis: c.genesis, Self: message.ReplicaID(i), Key: key, Log: storage.New(), Bootstrap: !learn, Learn: learn,
			Logger: slog.New(slog.DiscardHandler),
			Application: &recording{report: func(op string) {
				c.mu.Lock()
				defer c.mu.Unlock()
				if i == 1 {
					c.executed[op]++
				}
			}},
			Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return c.net.Join(key.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
			},
		})
		require.NoError(c.t, err)
		c.replicas[i] = r
	}
}

func (c *restorable) stop(list ...int) {
	for _, i := range list {
		if c.replicas[i] != nil {
			require.NoError(c.t, c.replicas[i].Close())
			c.replicas[i] = nil
		}
	}
}

// times returns how often an operation was executed, once all replicas are idle.
func (c *restorable) times(op string) int {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.executed[op]
}

// client returns a client with the nth key, which sends each operation in a request of its own.
func (c *restorable) client(n int) *client.Client {
	key := c.keys[len(c.replicas)+n]
	cl, err := client.New(client.Config{
		Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler), OpBytesMax: 16,
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return c.net.JoinClient(key.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
		},
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { require.NoError(c.t, cl.Close()) })
	return cl
}

// decide adds blocks through another client. The first block opens that client's session.
func (c *restorable) decide(blocks int) {
	other := c.client(1)
	for range blocks - 1 {
		do(c.t, other, "other")
	}
	require.NoError(c.t, other.Close())
}

// A client outlives a restore of all replicas (spec X1, X5). Its session had been opened in the block after the first
// "before" ones, which decides whether the restored cluster hands out the same id again.
func TestRestoredCluster(t *testing.T) {
	longtest.Slow(t)
	for name, x := range map[string]struct {
		before, after, inFlight int
		unsigned, primaryDies   bool
	}{
		"repeated opening gets the same id": {inFlight: 3},
		"session a few blocks ahead":        {before: 4, inFlight: 3},
		"session far ahead":                 {before: 200, inFlight: 3},
		"cluster has passed the session":    {before: 4, after: 20, inFlight: 3},
		"new opening gets the same id":      {before: 3, after: 2, inFlight: 3},
		"unsigned requests":                 {before: 200, inFlight: 3, unsigned: true},
		"many in flight and no primary":     {before: 200, inFlight: 300, primaryDies: true},
	} {
		t.Run(name, func(t *testing.T) {
			if x.before > 100 && !x.unsigned {
				longtest.Only(t) // signing that many blocks takes a second
			}
			synctest.Test(t, func(t *testing.T) {
				c := newRestorable(t, x.unsigned)
				c.start(false, 0, 1, 2, 3)
				c.decide(x.before)
				cl := c.client(0)
				do(t, cl, "first")
				c.stop(0, 1, 2, 3)
				c.start(false, 0, 1, 2, 3)
				c.decide(x.after)
				if x.primaryDies {
					time.Sleep(time.Second) // until the replicas are connected
					c.stop(0)
				}
				ops := make([][]byte, x.inFlight)
				for i := range ops {
					ops[i] = fmt.Appendf(nil, "op %05d", i)
				}
				results, errs := cl.DoAll(within(t, time.Minute), ops)
				settled := make([]int, len(ops))
				for i, op := range ops {
					settled[i] = c.times(string(op))
					if errs != nil && errs[i] != nil {
						require.ErrorIs(t, errs[i], client.ErrSessionExpired)
						require.ErrorAs(t, errs[i], new(*client.UnknownOutcomeError))
						require.LessOrEqual(t, settled[i], 1)
					} else {
						place(t, string(op), results[i])
						require.Equal(t, 1, settled[i])
					}
				}
				for i := range 20 {
					op := fmt.Sprint("later ", i)
					do(t, cl, op)
					require.Equal(t, 1, c.times(op))
				}
				for i, op := range ops {
					require.Equal(t, settled[i], c.times(string(op)), "%s was executed after it had ended", op)
				}
				require.Zero(t, cl.Status().Outstanding)
			})
		})
	}
}

// Replicas hold back requests of a session that lies ahead. Once the client has given them up, they must not be
// executed when the next process with its key gets the id of that session.
func TestRestoredClusterAndRestartedClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRestorable(t, false)
		c.start(false, 0, 1, 2, 3)
		c.decide(2)
		cl := c.client(0)
		do(t, cl, "first")
		lost := cl.Status().Session
		c.stop(0, 1, 2, 3)
		c.start(false, 0, 1, 2, 3)
		_, err := cl.Do(within(t, time.Minute), []byte("given up"))
		require.ErrorIs(t, err, client.ErrSessionExpired)
		require.ErrorContains(t, err, "restored from a backup")
		require.NoError(t, cl.Close())
		synctest.Wait() // a replica drops the request when it executes the client's last opening
		next := c.client(0)
		for range 3 {
			do(t, next, "next")
		}
		require.Equal(t, lost, next.Status().Session)
		require.Zero(t, c.times("given up"))
	})
}

// Without a quorum the error names the cause, whether or not the client has a session. The client keeps its session.
func TestNoQuorumIsNamed(t *testing.T) {
	longtest.Slow(t)
	for name, x := range map[string]struct {
		learners bool
		want     string
	}{
		"two are down":     {false, "no quorum is reachable: the connected replicas have voting power 2 of 4, and 3 is needed; not connected: replica 2: "},
		"two are learners": {true, "although all replicas are connected: too few may be voting (learners do not vote)"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRestorable(t, false)
				c.start(false, 0, 1, 2, 3)
				old := c.client(0)
				do(t, old, "first")
				session := old.Status().Session
				c.stop(2, 3)
				if x.learners {
					c.start(true, 2, 3)
				}
				_, err := old.Do(within(t, longtest.Pick(5*time.Second, time.Minute)), []byte("op"))
				require.ErrorAs(t, err, new(*client.UnknownOutcomeError))
				require.ErrorIs(t, err, context.DeadlineExceeded)
				require.ErrorContains(t, err, x.want)
				require.Equal(t, session, old.Status().Session)

				fresh := c.client(1)
				_, err = fresh.Do(within(t, 3*time.Second), []byte("op"))
				require.NotErrorAs(t, err, new(*client.UnknownOutcomeError))
				require.ErrorIs(t, err, context.DeadlineExceeded)
				require.ErrorContains(t, err, "cannot open a session: no quorum")
				require.ErrorContains(t, err, x.want)

				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(time.Second, cancel)
				_, err = fresh.Do(ctx, []byte("op"))
				require.Equal(t, context.Canceled, err)
			})
		})
	}
}

package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/transport"
)

// The cluster has a limit of one session. When the client's session is evicted, its outstanding operations fail, and
// later ones use a new session (spec X1).
func TestEvictedSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, session.Config{Sessions: 1}, 1, 1, 1, 1)
		cl := c.client(t)
		opened(t, c, cl)
		other := c.client(t, func(cfg *client.Config) { *cfg = c.config(1001) })
		opened(t, c, other)
		time.Sleep(5 * time.Second) // an idle client would replace its session first (spec X11)

		_, err := cl.Do(t.Context(), []byte("op"))
		require.ErrorIs(t, err, client.ErrSessionExpired)
		var e *client.UnknownOutcomeError
		require.ErrorAs(t, err, &e)
		_, err = cl.Resolve(t.Context(), e)
		require.ErrorIs(t, err, client.ErrSessionExpired)
		require.EqualValues(t, 2, c.executed())
		require.EqualValues(t, 3, do(t, cl, "op"))
		require.EqualValues(t, 2, cl.Status().Stats.Sessions)
	})
}

// A client that was restarted with the same key takes over, even if the clock that makes its nonces went back by an
// hour (spec X1).
func TestClockWentBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		nonce := uint64(time.Now().UnixNano())
		for range 3 {
			cl := c.client(t, func(cfg *client.Config) { cfg.Nonce = nonce })
			require.Zero(t, elapsed(func() { do(t, cl, "op") }))
			require.NoError(t, cl.Close())
			nonce -= uint64(time.Hour)
		}
		require.EqualValues(t, 3, c.executed())
	})
}

// An overloaded cluster applies backpressure. The operation waits, and fails with ErrOverloaded when its context ends
// (spec D1).
func TestOverloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		c.do(func() {
			for _, n := range c.nodes {
				n.deaf = func(r *message.Request) bool {
					n.refuse(r)
					return true
				}
			}
		})
		e := unknown(t, cl, 10*time.Second, "op")
		require.ErrorIs(t, e, client.ErrOverloaded)
		requests, _ := c.received(3)
		count := map[message.RequestType]int{}
		for i := range requests {
			count[requests[i].Type]++
		}
		require.LessOrEqual(t, count[message.RequestOperation], 7, "the pauses double")
		require.LessOrEqual(t, count[message.RequestOpen], 4, "the session is checked no more often")
		c.do(func() {
			for _, n := range c.nodes {
				n.deaf = nil
			}
		})
		result, err := cl.Resolve(within(t, time.Minute), e)
		require.NoError(t, err)
		require.EqualValues(t, 2, place(t, "op", result))
	})
}

// After a busy reply the client retries only its target, because backups would suspect the primary if they got the
// request (spec T1). The target stays the same.
func TestBusyTargetIsAskedAlone(t *testing.T) {
	for _, row := range []struct{ busy, others int }{{0, 0}, {1, 0}, {3, 0}, {4, 1}} {
		synctest.Test(t, func(t *testing.T) {
			c := four(t)
			cl := c.client(t)
			opened(t, c, cl)
			left := row.busy
			c.do(func() {
				c.nodes[0].deaf = func(r *message.Request) bool {
					left--
					if left < 0 {
						return false
					}
					c.nodes[0].refuse(r)
					return true
				}
			})
			require.EqualValues(t, 2, do(t, cl, "op"))
			synctest.Wait()
			for i := 1; i < 4; i++ {
				requests, _ := c.received(i)
				require.Len(t, requests, row.others, "busy %d times", row.busy)
			}
			require.Equal(t, row.others == 0, cl.Status().Target == c.nodes[0].id)
		})
	}
}

// A backup that replies "busy" for a while before it forwards a request is replaced as the target like a slow one.
// Later probes of it cost a round trip each, and it gets no credit for the speed of the member that answers instead.
func TestBusyBackupIsLeft(t *testing.T) {
	longtest.Slow(t)
	for _, times := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			const direct = 5 * time.Millisecond
			c := four(t)
			c.do(func() {
				c.primary, c.hop = 1, 2*time.Millisecond // enough for the client to prefer the primary to a correct backup
				for _, n := range c.nodes {
					n.delay = direct
				}
			})
			cl := c.client(t)
			opened(t, c, cl)
			faulty, asked := c.nodes[0], map[uint64]int{}
			c.do(func() {
				faulty.deaf = func(r *message.Request) bool {
					asked[r.Number]++
					if asked[r.Number] > times {
						return false
					}
					faulty.refuse(r)
					return true
				}
			})
			start := time.Now()
			for cl.Status().Target == faulty.id {
				do(t, cl, "op")
				require.Less(t, time.Since(start), 20*time.Second, "busy %d times", times)
			}
			for cl.Status().Target != c.nodes[c.primary].id {
				do(t, cl, "op")
				require.Less(t, time.Since(start), 30*time.Second, "busy %d times", times)
			}
			const operations = 2000
			d := elapsed(func() {
				for range operations {
					do(t, cl, "op")
				}
			})
			require.InDelta(t, operations*direct, d, float64(20*direct), "busy %d times", times)
			require.Equal(t, direct, cl.Status().Replicas[c.primary].Usual)
		})
	}
}

// A client whose window is larger than the cluster's gets a refusal and adopts the smaller window.
func TestSmallerWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, session.Config{Window: 64}, 1, 1, 1, 1)
		cl := c.client(t, alone)
		opened(t, c, cl)
		c.do(func() { c.nodes[0].deaf = func(r *message.Request) bool { return r.Number == 2 } }) // keeps the window from moving
		// burst returns the largest distance from the base in the requests that any member has received meanwhile. The
		// client chooses its target by how members do, so no single member is sure to receive any.
		burst := func() (widest uint64) {
			var wg sync.WaitGroup
			for range 200 {
				wg.Go(func() { do(t, cl, "op") })
			}
			wg.Wait()
			synctest.Wait()
			c.do(func() {
				for _, n := range c.nodes {
					for _, r := range n.requests {
						if r.Type != message.RequestOpen {
							widest = max(widest, r.Number-r.Awaited)
						}
					}
					n.requests = nil
				}
			})
			return widest
		}
		require.GreaterOrEqual(t, burst(), uint64(64))
		require.Less(t, burst(), uint64(64))
		require.EqualValues(t, 1+400, c.executed())
	})
}

// The size limit of the genesis overrides the client's, for single operations and for bundles.
func TestLimitOfTheGenesis(t *testing.T) {
	for _, row := range []struct{ genesis, client, frame, most int }{
		{4096, 0, 0, 4096}, {4096, 1 << 16, 0, 4096}, {4096, 1000, 0, 1000}, {0, 0, 0, 64 << 10},
		{200_000, 0, 0, 200_000}, {1 << 19, 0, 0, client.DefaultFrameBytesMax - 1<<10}, {1 << 19, 0, 1 << 20, 1 << 19},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := four(t)
			c.genesis.OpBytes = row.genesis
			c.identify(ring.Verifier())
			cl := c.client(t, func(cfg *client.Config) { cfg.OpBytesMax, cfg.FrameBytesMax = row.client, row.frame })
			if row.frame == 0 {
				do(t, cl, string(make([]byte, row.most)))
			}
			_, err := cl.Do(t.Context(), make([]byte, row.most+1))
			require.ErrorIs(t, err, client.ErrTooLarge)
			ops := make([][]byte, 300)
			for i := range ops {
				ops[i] = make([]byte, 50)
			}
			_, errs := cl.DoAll(within(t, time.Minute), ops)
			require.Nil(t, errs)
		})
	}
}

// An operation that waits for the window has not been sent, so canceling it leaves no doubt.
func TestWindowFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t, alone, func(cfg *client.Config) { cfg.Window = 2 })
		opened(t, c, cl)
		c.do(func() { c.hold = true })
		var wg sync.WaitGroup
		for range 2 {
			wg.Go(func() { do(t, cl, "op") })
		}
		synctest.Wait()
		_, err := cl.Do(within(t, time.Second), []byte("never"))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorAs(t, err, new(*client.UnknownOutcomeError))
		require.Equal(t, 2, cl.Status().Outstanding)
		c.release(0)
		wg.Wait()
		require.EqualValues(t, 4, do(t, cl, "op"))
	})
}

// Close ends all operations, and their errors say which ones may have been sent.
func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t, func(cfg *client.Config) { cfg.Window = 1 })
		opened(t, c, cl)
		c.do(func() { c.hold = true })
		errs := make(chan error, 2)
		for range 2 {
			go func() { _, err := cl.Do(t.Context(), []byte("op")); errs <- err }()
			synctest.Wait()
		}
		for range 2 {
			require.NoError(t, cl.Close())
		}
		var e *client.UnknownOutcomeError
		known := 0
		for range 2 {
			err := <-errs
			require.ErrorIs(t, err, client.ErrClosed)
			if !errors.As(err, &e) {
				known++
			}
		}
		require.Equal(t, 1, known, "one had been sent, one had not")
		_, err := cl.Resolve(t.Context(), e)
		require.ErrorIs(t, err, client.ErrClosed)
		_, err = cl.Do(t.Context(), []byte("op"))
		require.Equal(t, client.ErrClosed, err)
	})
}

func TestTooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		do(t, cl, string(make([]byte, client.DefaultOpBytesMax)))
		_, err := cl.Do(t.Context(), make([]byte, client.DefaultOpBytesMax+1))
		require.ErrorIs(t, err, client.ErrTooLarge)
		do(t, cl, "")
	})
}

// Where the cluster does not authenticate clients nothing is signed (spec X6).
func TestUnsigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		c.genesis.Unsigned = true
		c.identify(ring.Verifier())
		cl := c.client(t)
		do(t, cl, "op")
		requests, _ := c.received(0)
		require.Nil(t, requests[0].Sig)
	})
}

// Many large operations are split into frames within the replicas' limit.
func TestFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		var wg sync.WaitGroup
		for range 12 { // whose replies fit into a client's queue
			wg.Go(func() { do(t, cl, string(make([]byte, client.DefaultOpBytesMax))) })
		}
		wg.Wait()
		_, frames := c.received(0)
		for _, n := range frames {
			require.LessOrEqual(t, n, 3)
		}
		require.Zero(t, cl.Status().Stats.Retransmitted)
	})
}

func TestConfig(t *testing.T) {
	c := four(t)
	for name, alter := range map[string]func(*client.Config){
		"no members":     func(cfg *client.Config) { cfg.Genesis.Members = nil },
		"no key":         func(cfg *client.Config) { cfg.Key = nil },
		"no connect":     func(cfg *client.Config) { cfg.Connect = nil },
		"a member's key": func(cfg *client.Config) { cfg.Key = ring.Signer(2) },
		"window":         func(cfg *client.Config) { cfg.Window = client.WindowMax + 1 },
		"no window":      func(cfg *client.Config) { cfg.Window = -1 },
		"op":             func(cfg *client.Config) { cfg.OpBytesMax = client.DefaultFrameBytesMax },
		"no op":          func(cfg *client.Config) { cfg.OpBytesMax = -1 },
		"frame":          func(cfg *client.Config) { cfg.FrameBytesMax = 5 << 20 },
		"no pause":       func(cfg *client.Config) { cfg.RetryMin = -1 },
		"pauses":         func(cfg *client.Config) { cfg.RetryMin, cfg.RetryMax = time.Second, time.Millisecond },
	} {
		cfg := c.config(1000)
		alter(&cfg)
		require.ErrorIs(t, cfg.Validate(), client.ErrConfig, name)
		_, err := client.New(cfg)
		require.ErrorIs(t, err, client.ErrConfig, name)
	}
	cfg := c.config(1000)
	cfg.RetryMin = time.Minute
	require.NoError(t, cfg.Validate(), "RetryMax follows")
	broken := errors.New("no network")
	cfg.Connect = func(transport.Handler, func(transport.Peer)) (client.Endpoint, error) { return nil, broken }
	_, err := client.New(cfg)
	require.ErrorIs(t, err, broken)
}

// One operation that replicas always answer with "busy" does not block the others.
func TestOneIsNeverAdmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		c.do(func() {
			for _, n := range c.nodes {
				n.deaf = func(r *message.Request) bool {
					if len(r.Op) > 1000 {
						n.refuse(r)
					}
					return len(r.Op) > 1000
				}
			}
		})
		e := unknown(t, cl, 5*time.Second, string(make([]byte, 2000)))
		require.ErrorIs(t, e, client.ErrOverloaded)
		require.Less(t, elapsed(func() { do(t, cl, "op") }), time.Second)
		for range 2 * client.WindowMax { // whose numbers would not all fit into the window
			do(t, cl, "op")
		}
	})
}

// Operations that were queued together leave in several requests while the window is small. Each caller gets its own
// result, and one that gives up in the queue is not executed.
func TestQueuedOperationsAreDivided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const operations = 50
		c := far(t, 100*ms, false)
		cl := c.client(t)
		long := strings.Repeat("x", 1000)
		var wg sync.WaitGroup
		var results sync.Map
		for i := range operations {
			wg.Go(func() {
				_, repeated := results.LoadOrStore(do(t, cl, fmt.Sprint(i, long)), true)
				assert.False(t, repeated)
			})
		}
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 150*ms)
		defer cancel()

		_, err := cl.Do(ctx, []byte(long))
		wg.Wait()

		require.Equal(t, context.DeadlineExceeded, err)
		require.EqualValues(t, operations, c.executed())
		require.Greater(t, cl.Status().Stats.Sent, uint64(4))
	})
}

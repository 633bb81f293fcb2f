package pbft_test

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// sleeper is a Querier that answers with the counter's sum. A query that is a duration takes that long.
type sleeper struct {
	*counter

	calls, running atomic.Int64
}

func (a *sleeper) Query(q pbft.Query) ([]byte, error) {
	sum, _ := a.state()
	return a.answer(context.Background(), sum, q)
}

func (a *sleeper) answer(ctx context.Context, sum uint64, q pbft.Query) ([]byte, error) {
	a.calls.Add(1)
	a.running.Add(1)
	defer a.running.Add(-1)
	text, deaf := strings.CutPrefix(string(q.Data), "deaf ")
	if deaf {
		ctx = context.Background()
	}
	clear(q.Data)
	if d, _ := time.ParseDuration(text); d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	} else if text != "" {
		return nil, errors.New("unknown query")
	}
	return number(sum), nil
}

// viewer is a sleeper with views.
type viewer struct {
	sleeper

	open  atomic.Int64
	fault func(method string) error // is called first by View, and by the methods of a view, unless it is nil
}

type sumView struct {
	*viewer

	sum uint64
}

func (a *viewer) inject(method string) error {
	if a.fault == nil {
		return nil
	}
	return a.fault(method)
}

func (a *viewer) View() (pbft.StateView, error) {
	if err := a.inject("View"); err != nil {
		return nil, err
	}
	a.open.Add(1)
	sum, _ := a.state()
	return sumView{a, sum}, nil
}

func (v sumView) Query(ctx context.Context, q pbft.Query) ([]byte, error) {
	_ = v.inject("Query")
	return v.answer(ctx, v.sum, q)
}

func (v sumView) Close() error {
	v.open.Add(-1)
	return v.inject("Close")
}

// withViews runs f on a cluster of viewers, and then requires that Close leaves no view open.
func withViews(t *testing.T, n int, tune func(*pbft.Config), f func(*testing.T, *cluster, []*viewer)) {
	inBubble(t, n, nil, func(t *testing.T, c *cluster) {
		apps := make([]*viewer, n)
		c.genesis.Unsigned = false
		c.tune = func(cfg *pbft.Config) {
			apps[cfg.Self] = &viewer{counter: cfg.Application.(*counter)}
			cfg.Application = apps[cfg.Self]
			cfg.QueryViews = 4
			if tune != nil {
				tune(cfg)
			}
		}
		c.startAll()
		f(t, c, apps)
		c.closeAll()
		for _, a := range apps {
			require.Zero(t, a.open.Load())
		}
	})
}

// dial returns a client with a session. If drop is not nil, the client does not send the READs for which it returns true.
func (c *cluster) dial(drop func(*message.Read) bool) *client.Client {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(c.t, err)
	cl, err := client.New(client.Config{
		Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler),
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			e, err := c.net.JoinClient(key.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
			if drop != nil {
				return losingEndpoint{e, c.keys[0].Public(), c.keys[1].Public(), drop}, err
			}
			return e, err
		},
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = cl.Close() })
	_, err = cl.Do(c.t.Context(), nil)
	require.NoError(c.t, err)
	return cl
}

// losingEndpoint loses some READs to two members, so that the client orders their queries.
type losingEndpoint struct {
	client.Endpoint

	first, second transport.Peer
	drop          func(*message.Read) bool
}

func (e losingEndpoint) Send(to transport.Peer, f transport.Frame) bool {
	m, _ := wire.Decode(f.Data)
	if read, ok := m.(*message.Read); ok && (to == e.first || to == e.second) && e.drop(read) {
		return true
	}
	return e.Endpoint.Send(to, f)
}

// orderingClient returns a client that orders its reads at once.
func (c *cluster) orderingClient() *client.Client {
	cl := c.dial(func(m *message.Read) bool { return len(m.Queries) > 0 })
	_, err := cl.Read(c.t.Context(), nil)
	require.NoError(c.t, err)
	require.EqualValues(c.t, 1, cl.Status().Reads.Ordered)
	return cl
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// readers has the ways to have all replicas run a query.
var readers = map[string]func(*cluster) func(context.Context, []byte) ([]byte, error){
	"unordered": func(c *cluster) func(context.Context, []byte) ([]byte, error) { return c.dial(nil).Read },
	"ordered":   func(c *cluster) func(context.Context, []byte) ([]byte, error) { return c.orderingClient().Read },
	"certified": func(c *cluster) func(context.Context, []byte) ([]byte, error) {
		cl := c.dial(nil)
		return func(ctx context.Context, query []byte) ([]byte, error) {
			answer, _, err := cl.ReadCertified(ctx, query, [32]byte{1})
			return answer, err
		}
	},
}

// A slow query runs once on each replica, on the state of its time, and writes complete meanwhile (spec Q3, Q8).
func TestSlowQueryStopsNoWrite(t *testing.T) {
	for name, newReader := range readers {
		t.Run(name, func(t *testing.T) {
			withViews(t, 4, nil, func(t *testing.T, c *cluster, apps []*viewer) {
				read := newReader(c)
				c.rest()
				before := apps[3].calls.Load()
				var reading sync.WaitGroup
				reading.Go(func() {
					answer, err := read(t.Context(), []byte("8s"))
					assert.NoError(t, err)
					assert.Equal(t, number(0), answer)
				})

				for range 7 {
					c.rest()
					c.submit(1, "write")
					require.EqualValues(t, 1, apps[3].running.Load())
				}

				require.Equal(t, 1, c.reps[3].Status().Views.Open)
				require.GreaterOrEqual(t, c.reps[3].Status().Views.Longest, 6*time.Second)
				reading.Wait()
				later(time.Minute)
				require.EqualValues(t, 1, apps[3].calls.Load()-before)
			})
		})
	}
}

// Without views, a slow query runs once too (spec Q3).
func TestSlowQueryOfAQuerierRunsOnce(t *testing.T) {
	var apps [4]sleeper
	inBubble(t, 4, func(cfg *pbft.Config) {
		apps[cfg.Self].counter = new(counter)
		cfg.Application = &apps[cfg.Self]
	}, func(t *testing.T, c *cluster) {
		c.startAll()
		cl := c.dial(nil)
		_, err := cl.Read(t.Context(), nil)
		require.NoError(t, err)

		_, err = cl.Read(t.Context(), []byte("8s"))
		require.NoError(t, err)
		later(time.Minute)
		_, err = cl.Read(within(t, time.Second), []byte("8s"))
		require.ErrorContains(t, err, "the query may be slow")

		later(time.Minute)
		for i := range apps {
			require.EqualValues(t, 3, apps[i].calls.Load())
		}
	})
}

// The queries of a caller who leaves are interrupted, and do not run again (spec Q8).
func TestCallerWhoLeavesInterruptsItsQuery(t *testing.T) {
	for name, newReader := range readers {
		t.Run(name, func(t *testing.T) {
			withViews(t, 4, nil, func(t *testing.T, c *cluster, apps []*viewer) {
				read := newReader(c)
				c.rest()
				before := apps[3].calls.Load()

				_, err := read(within(t, time.Second), []byte("20s"))

				require.ErrorIs(t, err, context.DeadlineExceeded)
				later(time.Millisecond)
				require.Zero(t, apps[3].running.Load())
				later(time.Minute)
				require.EqualValues(t, 1, apps[3].calls.Load()-before)
				require.EqualValues(t, 1, measure.OfReplica(c.reps[3]).Interruptions[0].Load())
			})
		})
	}
}

// An ordered query is also interrupted if its caller has left before its block (spec Q8).
func TestEarlyWithdrawalIsRepeated(t *testing.T) {
	var paused atomic.Bool
	withViews(t, 4, filterFrames(func(_ message.ReplicaID, kind message.Kind) bool {
		return paused.Load() && kind == message.KindRequests
	}), func(t *testing.T, c *cluster, apps []*viewer) {
		cl := c.orderingClient()
		c.rest()
		before := apps[3].calls.Load()
		paused.Store(true)
		_, err := cl.Read(within(t, time.Millisecond), []byte("20s"))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		paused.Store(false)

		later(2 * time.Second)

		require.EqualValues(t, 1, apps[3].calls.Load()-before)
		require.Zero(t, apps[3].running.Load())
	})
}

// What a query returns after its timeout depends on time, so no client gets it. The own process learns why (spec Q8).
func TestTimeoutIsNoAnswer(t *testing.T) {
	withViews(t, 4, func(cfg *pbft.Config) { cfg.QueryTimeout = time.Second }, func(t *testing.T, c *cluster, _ []*viewer) {
		for name, newReader := range readers {
			_, err := newReader(c)(within(t, 10*time.Second), []byte("5s"))
			require.ErrorIs(t, err, context.DeadlineExceeded, name)
			require.NotErrorIs(t, err, client.ErrQuery, name)
		}

		_, err := c.reps[1].Read(t.Context(), []byte("5s"))

		require.ErrorContains(t, err, "QueryTimeout")
		require.NotErrorIs(t, err, pbft.ErrQuery)
	})
}

// The slow queries of a server's users leave views to its short ones, and all of them end. A displaced one runs again with its
// own bytes (spec Q8).
func TestOwnSlowQueriesLeaveViews(t *testing.T) {
	withViews(t, 1, nil, func(t *testing.T, c *cluster, apps []*viewer) {
		var slow sync.WaitGroup
		for range 6 {
			slow.Go(func() {
				_, err := c.reps[0].Read(t.Context(), []byte("5s"))
				assert.NoError(t, err)
			})
		}
		c.rest()
		require.Equal(t, 4, c.reps[0].Status().Views.Waiting)

		c.submit(0, "abc")
		answer, err := c.reps[0].Read(within(t, time.Millisecond), nil)

		require.NoError(t, err)
		require.Equal(t, number(3), answer)
		slow.Wait()
		require.EqualValues(t, 6+4+1, apps[0].calls.Load())
	})
}

// A query that ignores its context is reported, and Close waits for it (spec Q8).
func TestDeafQueryIsReported(t *testing.T) {
	var log lines
	withViews(t, 1, func(cfg *pbft.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) }, func(t *testing.T, c *cluster, _ []*viewer) {
		const warning = "a query goes on although its context has ended"
		_, _ = c.reps[0].Query(within(t, time.Second), []byte("9s"))
		later(5 * time.Second)
		require.Empty(t, log.about(warning))

		_, _ = c.reps[0].Query(within(t, time.Second), []byte("deaf 9s"))
		later(5 * time.Second)

		require.Len(t, log.about(warning), 1)
	})
}

// A view that fails stops the replica, and the error names the method. A panic in its Query fails only that query (spec Q4, Q8).
func TestFailuresOfViews(t *testing.T) {
	errDisk := errors.New("disk")
	for name, tc := range map[string]struct {
		method string
		fault  func() error
		stops  string
	}{
		"View fails":   {"View", func() error { return errDisk }, "View after block 0: disk"},
		"View panics":  {"View", func() error { panic("boom") }, "boom"},
		"Close fails":  {"Close", func() error { return errDisk }, "Close of the view of block 0: disk"},
		"Close panics": {"Close", func() error { panic("boom") }, "Close of the view of block 0: panic: boom"},
		"Query aborts": {"Query", func() error { panic(exec.Aborted{Cause: errDisk}) }, "Query of the view of block 0: disk"},
		"Query exits":  {"Query", func() error { runtime.Goexit(); return nil }, "Goexit"},
		"Query panics": {"Query", func() error { panic("boom") }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			app := &viewer{counter: new(counter), fault: func(method string) error {
				if method == tc.method {
					return tc.fault()
				}
				return nil
			}}
			inBubble(t, 1, func(cfg *pbft.Config) { cfg.Application = app }, func(t *testing.T, c *cluster) {
				c.startAll()
				r := c.reps[0]

				_, refused := r.Query(t.Context(), nil)
				_, _ = r.Submit(t.Context(), nil)

				if tc.stops == "" {
					require.ErrorIs(t, refused, pbft.ErrQuery)
					require.NoError(t, r.Close())
					return
				}
				require.NotErrorIs(t, refused, pbft.ErrQuery)
				require.ErrorIs(t, r.Close(), pbft.ErrApplication)
				require.ErrorContains(t, r.Err(), tc.stops)
				require.Zero(t, app.open.Load())
			})
		})
	}
}

package httpgateway

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// executors is a cluster with one queue for operations and one for queries. A call's body says how long it takes.
type executors struct {
	*fake
	roundTrip atomic.Int64

	mu                  sync.Mutex
	writesEnd, readsEnd time.Time
}

func (e *executors) serve(end *time.Time, body []byte) ([]byte, error) {
	cost, err := time.ParseDuration(string(body))
	e.mu.Lock()
	wait := max(time.Until(*end), 0) + cost
	*end = time.Now().Add(wait)
	e.mu.Unlock()
	time.Sleep(wait + time.Duration(e.roundTrip.Load()))
	return nil, err
}

func (e *executors) Do(_ context.Context, op []byte) ([]byte, error) {
	return e.serve(&e.writesEnd, op)
}

func (e *executors) DoCertified(ctx context.Context, op []byte) (*cert.Proof, error) {
	_, _ = e.Do(ctx, op)
	return nil, &client.UnprovenError{Err: client.ErrUnanswered}
}

var longAnswer = make([]byte, 32<<10)

func (e *executors) Read(_ context.Context, query []byte) ([]byte, error) {
	if string(query) == "page" {
		time.Sleep(50 * time.Millisecond)
		return longAnswer, nil
	}
	return e.serve(&e.readsEnd, query)
}

// traffic is a gateway under the load of callers who each keep some calls in flight.
type traffic struct {
	*rig
	cluster   *executors
	callers   sync.WaitGroup
	addresses int
}

func withTraffic(t *testing.T, cfg Config, roundTrip time.Duration, test func(*testing.T, *traffic)) {
	longtest.Slow(t)
	simulate(t, cfg, func(t *testing.T, r *rig) {
		w := &traffic{rig: r, cluster: &executors{fake: r.fake}}
		w.cluster.roundTrip.Store(int64(roundTrip))
		r.g.cluster = w.cluster
		t.Cleanup(w.callers.Wait)
		test(t, w)
	})
}

// add starts callers at new addresses, and counts their successful calls.
func (w *traffic) add(callers, inFlight int, route, body string) *atomic.Int64 {
	done := new(atomic.Int64)
	for range callers {
		w.addresses++
		address := fmt.Sprintf("127.0.0.%d:1", w.addresses)
		for range inFlight {
			w.callers.Go(func() { w.repeat(address, route, body, done) })
		}
	}
	return done
}

func (w *traffic) repeat(address, route, body string, done *atomic.Int64) {
	for w.t.Context().Err() == nil {
		time.Sleep(rand.N(time.Millisecond))
		r, _ := http.NewRequestWithContext(w.t.Context(), http.MethodPost, "http://localhost/v1/"+route, strings.NewReader(body))
		r.RemoteAddr = address
		res := new(httptest.ResponseRecorder)
		w.g.ServeHTTP(res, r)
		if res.Code == http.StatusOK {
			done.Add(1)
		}
	}
}

// rateAfter waits, and then returns the calls per second.
func rateAfter(wait time.Duration, done *atomic.Int64) int {
	time.Sleep(wait)
	before := done.Load()
	time.Sleep(2 * time.Second)
	return int(done.Load()-before) / 2
}

func TestGreedySourceLeavesTheOthersTheirRate(t *testing.T) {
	for name, c := range map[string]struct {
		usual, greedy, cost string
		roundTrip           time.Duration
		callsMax            int
	}{
		"operations": {"operations", "operations", "1ms", 5 * time.Millisecond, 0},
		"proofs":     {"operations", "operations?proof=true", "1ms", 5 * time.Millisecond, 0},
		"queries":    {"queries", "queries", "1ms", 5 * time.Millisecond, 0},
		"places":     {"operations", "operations", "0s", 100 * time.Millisecond, 128},
	} {
		t.Run(name, func(t *testing.T) {
			withTraffic(t, Config{CallsMax: c.callsMax}, c.roundTrip, func(t *testing.T, w *traffic) {
				others := w.add(16, 8, c.usual, c.cost)
				calm := rateAfter(time.Second, others)

				heavy := w.add(1, 400, c.greedy, c.cost)

				require.Greater(t, rateAfter(6*time.Second, others), calm*3/4)
				require.Greater(t, rateAfter(0, heavy), calm/32, "it still gets a share")
			})
		})
	}
}

func TestFewCallersDoNotQueueBehindAFlood(t *testing.T) {
	withTraffic(t, Config{CallsMax: 16}, 50*time.Millisecond, func(t *testing.T, w *traffic) {
		others := w.add(4, 1, "queries", "0s")
		calm := rateAfter(time.Second, others)

		heavy := w.add(1, 600, "queries", "page")

		require.Greater(t, rateAfter(4*time.Second, others), calm/4)
		require.Greater(t, rateAfter(0, heavy), 250, "it gets the other places")
	})
}

func TestCostlyQueriesCountForMore(t *testing.T) {
	for _, query := range []string{"page", "5ms"} {
		t.Run(query, func(t *testing.T) {
			withTraffic(t, Config{}, 5*time.Millisecond, func(t *testing.T, w *traffic) {
				w.add(8, 8, "operations", "1ms")
				time.Sleep(time.Second)

				reader := w.add(1, 64, "queries", query)
				time.Sleep(3 * time.Second)

				require.Less(t, reader.Load(), int64(400))
			})
		})
	}
}

func TestNoCallIsHeldWithoutAGreedySource(t *testing.T) {
	for name, load := range map[string]func(*traffic){
		"equal users": func(w *traffic) { w.add(8, 32, "operations", "1ms") },
		"proxy":       func(w *traffic) { w.add(1, 600, "operations", "1ms") },
		"proxy and light callers": func(w *traffic) {
			w.add(1, 600, "operations", "1ms")
			w.add(1, 1, "queries", "0s")
			w.add(1, 4, "operations", "1ms")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTraffic(t, Config{}, 5*time.Millisecond, func(t *testing.T, w *traffic) {
				w.g.results.bytes, w.g.answers.bytes = 0, 0 // a new gateway expects long results, with which 600 calls are a flood
				load(w)
				time.Sleep(4 * time.Second)

				require.Zero(t, w.g.stats().Held)
			})
		})
	}
}

// A new gateway takes a busy proxy for a flood only until the results prove to be short.
func TestNewGatewayHoldsAProxyOnlyBriefly(t *testing.T) {
	withTraffic(t, Config{}, 5*time.Millisecond, func(t *testing.T, w *traffic) {
		w.add(1, 600, "operations", "1ms")
		w.add(1, 4, "operations", "1ms")
		time.Sleep(time.Second)
		held := w.g.stats().Held

		time.Sleep(2 * time.Second)

		require.Equal(t, held, w.g.stats().Held)
	})
}

// Holding a flood leaves no place unused.
func TestFloodingProxyKeepsItsRateBesideAHealthCheck(t *testing.T) {
	withTraffic(t, Config{}, 5*time.Millisecond, func(t *testing.T, w *traffic) {
		proxy := w.add(1, 600, "queries", "page")
		alone := rateAfter(time.Second, proxy)

		w.add(1, 1, "queries", "0s")

		require.Greater(t, rateAfter(time.Second, proxy), alone*97/100)
		require.Positive(t, w.g.stats().Held)
	})
}

func TestHeavySourceGetsTheSpareCapacity(t *testing.T) {
	withTraffic(t, Config{}, 100*time.Millisecond, func(t *testing.T, w *traffic) {
		w.add(16, 4, "operations", "0s")
		heavy := w.add(1, 200, "operations", "0s")
		require.Greater(t, rateAfter(time.Second, heavy), 1900)

		w.cluster.roundTrip.Store(int64(400 * time.Millisecond))

		require.Greater(t, rateAfter(30*time.Second, heavy), 475, "also if the cluster has become slower")
	})
}

func TestEstimateOutlastsABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := scheduler{sources: make(map[sourceID]*source)}
		first, second := call{kind: kindQuery}, call{kind: kindQuery}
		s.enter(sourceID{}, &first)
		first.noteOutcome(len(longAnswer), nil)
		s.leave(&first)

		s.enter(sourceID{}, &second)

		require.Equal(t, first.sizePrice(), second.pass.Work)
	})
}

// overdraw puts the caller greedy over its share of a crowded gateway, for a few seconds. One call stays in flight.
func (r *rig) overdraw() {
	r.send(operations, "slow", modest)
	s := &r.g.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	s.work.Add(sourceID{name: "greedy"}, 10_000_000)
	s.flightTime.Add(sourceID{name: "modest"}, 40*crowdTime)
}

func named(cfg Config) Config {
	cfg.Caller = halved(cfg).Caller
	return cfg
}

func TestHeldCallTimesOutUnsent(t *testing.T) {
	simulate(t, halved(Config{Timeout: time.Second}), func(t *testing.T, r *rig) {
		r.overdraw()

		r.send(operations, "a", greedy, "Idempotency-Key: 1").fails(busy)

		require.EqualValues(t, 1, r.submitted.Load())
		require.EqualValues(t, 1, r.g.stats().Held)
		r.send(operations, "b", modest, "Idempotency-Key: 1").gets("b")
	})
}

func TestHeldCallEndsWithItsCallerOrTheGateway(t *testing.T) {
	simulate(t, named(Config{}), func(t *testing.T, r *rig) {
		r.overdraw()

		r.send(queries, "a", greedy).Close()
		synctest.Wait()
		require.EqualValues(t, 1, r.g.stats().Problems["busy"])

		held := r.send(queries, "a", greedy)
		r.g.stop()
		synctest.Wait()
		require.EqualValues(t, 1, r.g.stats().Problems["unavailable"])
		held.fails(unavailable)
	})
}

func TestHeldCallsDisplaceNobody(t *testing.T) {
	body := strings.Repeat("a", 2*smallBytes)
	for name, shrink := range map[string]func(*Gateway){
		"connections": func(g *Gateway) { g.waiting.limit = 3 },
		"bytes":       func(g *Gateway) { g.buffered.limit = 3 * len(body) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, named(Config{CallsMax: 2}), func(_ *testing.T, r *rig) {
				shrink(r.g)
				r.overdraw()
				unfinished := r.sendOn(r.dial(), strings.TrimSuffix(request(operations, body, modest), "a"))

				for range 10 {
					r.send(operations, body, greedy)
				}

				r.sendOn(unfinished.Conn, "a")
				unfinished.gets(body)
			})
		})
	}
}

func TestSourceIsATokenOrElseANetwork(t *testing.T) {
	of := func(token, address string) sourceID {
		x := exchange{g: &Gateway{cfg: named(Config{})}, r: &http.Request{RemoteAddr: address, Header: http.Header{"From": {token}}}}
		x.identify()
		return x.source
	}
	require.Equal(t, of("a", "192.0.2.1:1"), of("a", "192.0.2.2:1"))
	require.NotEqual(t, of("a", "192.0.2.1:1"), of("b", "192.0.2.1:1"))
	require.Equal(t, of("", "[2001:db8::1]:1"), of("", "[2001:db8::2]:2"))
	require.NotEqual(t, of("", "[2001:db8::1]:1"), of("", "[2001:db8:0:1::1]:1"))
}

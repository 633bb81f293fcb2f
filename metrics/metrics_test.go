package metrics_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/metrics"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// app has no state. It rejects the operation "reject", panics at "panic", and waits in "hang" until release is closed.
type app struct{ release <-chan struct{} }

func (a app) Execute(b *pbft.Block) (results [][]byte) {
	for _, op := range b.Ops {
		switch string(op.Data) {
		case "hang":
			<-a.release
		case "panic":
			panic("asked to")
		}
		results = append(results, nil)
	}
	return results
}

func (app) Digest() pbft.Digest              { return pbft.Digest{1} }
func (app) Query(pbft.Query) ([]byte, error) { return []byte("answer"), nil }
func (app) Snapshot(io.Writer) error         { return nil }
func (app) Restore(io.Reader) error          { return nil }

func (app) AdmitClient(_ message.PublicKey, op []byte) error {
	if bytes.Equal(op, []byte("reject")) {
		return errors.New("asked to")
	}
	return nil
}

// cluster is replicas and a client in this process, whose collectors share one registry.
type cluster struct {
	testing.TB

	dir      string
	cfg      pbft.Config
	replicas []atomic.Pointer[pbft.Replica]
	client   *client.Client
	handler  http.Handler
}

func startCluster(t testing.TB, n int, cfg pbft.Config) *cluster {
	ports, err := loopback.Listen(n)
	require.NoError(t, err)
	ports.Close()
	net := setup.Testnet{Dir: filepath.Join(t.TempDir(), "net"), Interval: 128, Level: message.NewestLevel()}
	for _, l := range ports {
		net.Listen = append(net.Listen, configfile.Address(l.Addr().String()))
	}
	require.NoError(t, net.Write())
	cfg.Logger = slog.New(slog.DiscardHandler)
	c := &cluster{TB: t, dir: net.Dir, cfg: cfg, replicas: make([]atomic.Pointer[pbft.Replica], n)}
	registry := prometheus.NewPedanticRegistry()
	for i := range n {
		require.NoError(t, registry.Register(metrics.NewReplicaCollector(c.replicas[i].Load)))
		c.start(i)
	}
	c.client, err = twothirds.Dial(filepath.Join(net.Dir, "genesis.toml"), client.Config{Logger: cfg.Logger})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.client.Close() })
	require.NoError(t, registry.Register(metrics.NewClientCollector(c.client)))
	c.handler = promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	return c
}

func (c *cluster) file(i int, name string) string {
	return filepath.Join(c.dir, fmt.Sprint("replica", i), name)
}

func (c *cluster) start(i int) {
	r, err := twothirds.Start(c.file(i, "node.toml"), c.cfg)
	require.NoError(c, err)
	c.Cleanup(func() { _ = r.Close() })
	c.replicas[i].Store(r)
}

func (c *cluster) do(op string, times int) {
	for range times {
		_, err := c.client.Do(c.Context(), []byte(op))
		require.NoError(c, err)
	}
}

// change changes the members, with the signatures of the first four.
func (c *cluster) change(to []message.Member) {
	change := &message.Change{From: c.client.Members().Digest(), To: to}
	for i := range 4 {
		key, err := crypto.LoadKey(c.file(i, "key.pem"))
		require.NoError(c, err)
		require.NoError(c, change.Sign(c.replicas[0].Load().Door().Cluster(), message.ReplicaID(i), key))
	}
	require.NoError(c, c.client.Reconfigure(c.Context(), change, true))
}

var bothIDs = regexp.MustCompile(`replica=\d+,replica_id=`)

// scrape returns the values of all series, by their names without the prefix and with labels without quotes. The two
// labels with a replica's id appear as one.
func scrape(t require.TestingT, h http.Handler) map[string]float64 {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	require.Equal(t, http.StatusOK, w.Code, "%s", w.Body)
	values := make(map[string]float64)
	for line := range strings.Lines(bothIDs.ReplaceAllString(strings.ReplaceAll(w.Body.String(), `"`, ""), "replica=")) {
		at := strings.LastIndex(line, " ")
		if line[0] != '#' {
			v, err := strconv.ParseFloat(strings.TrimSpace(line[at:]), 64)
			require.NoError(t, err)
			values[strings.TrimPrefix(line[:at], "twothirds_")] = v
		}
	}
	return values
}

// positive stands for any value above 0 in the argument of await.
const positive = -1000

// await waits until one scrape has all the given values.
func (c *cluster) await(want map[string]float64) {
	c.Helper()
	require.EventuallyWithT(c, func(t *assert.CollectT) {
		got := scrape(t, c.handler)
		for name, v := range want {
			if value, ok := got[name]; !ok {
				t.Errorf("%s is missing", name)
			} else if v == positive {
				assert.Positive(t, value, name)
			} else {
				assert.Equal(t, v, value, name)
			}
		}
	}, time.Minute, 50*time.Millisecond)
}

func TestCountsOfRequests(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := startCluster(t, 4, pbft.Config{Application: app{}, TimeoutMin: 20 * time.Second})
	_, errs := c.client.DoAll(t.Context(), make([][]byte, 100))
	require.Nil(t, errs)
	c.do("one", 3)
	for range 400 { // so many that some are in the sample
		_, err := c.client.Read(t.Context(), []byte("q"))
		require.NoError(t, err)
	}
	_, err := c.client.ReadStale(t.Context(), []byte("q"), client.Stale{From: []message.ReplicaID{2}})
	require.NoError(t, err)
	_, err = c.replicas[1].Load().Query(t.Context(), []byte("q"))
	require.NoError(t, err)
	c.await(map[string]float64{
		"client_operations_total": positive, "client_operation_duration_seconds_count": positive,
		"client_reads_total{kind=unordered}": positive, "client_read_duration_seconds_count": positive, "client_peer_connected{peer=3}": 1,

		"operations_total{replica=0}": 103, "operations_total{replica=3}": 103, "sessions{replica=0}": positive, "sessions_limit{replica=0}": 1 << 14,
		"reads_total{kind=linearizable,replica=0}": positive, "reads_total{kind=stale,replica=2}": positive, "reads_total{kind=stale,replica=3}": 0,
		"reads_total{kind=local,replica=1}": 1, "connected_clients{replica=0}": 1, "is_primary{replica=0}": 1, "is_primary{replica=1}": 0,
		"request_stage_duration_seconds_count{replica=0,stage=propose}": positive, "request_stage_duration_seconds_sum{replica=0,stage=agree}": positive,
		"request_stage_duration_seconds_count{replica=1,stage=wait}": positive, "request_stage_duration_seconds_count{replica=1,stage=execute}": positive,
		"log_sync_duration_seconds_count{replica=2}": positive, "disk_used_bytes{kind=log,replica=2}": positive,
	})
	_, err = c.client.Do(t.Context(), []byte("reject"))
	require.ErrorIs(t, err, client.ErrRejected)
	c.await(map[string]float64{"rejected_requests_total{reason=application,replica=0}": positive, "rejected_requests_total{reason=session_expired,replica=0}": 0})
}

func TestHandoversAreCounted(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := startCluster(t, 4, pbft.Config{Application: app{}, Term: 2 * time.Second})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	for scrape(t, c.handler)["view_changes_total{reason=term_ended,replica=2}"] == 0 {
		_, err := c.client.Do(ctx, []byte("one"))
		require.NoError(t, err)
		<-time.After(100 * time.Millisecond) // a light load lets the term run
	}

	c.await(map[string]float64{"term_handovers_total{replica=2}": positive, "ready{replica=2}": 1})
	require.NoError(t, c.replicas[2].Load().SetAvoid(3))
	c.await(map[string]float64{"primary_avoided{primary=3,replica=2}": 1, "primary_avoided{primary=3,replica=1}": 0})
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		got := scrape(t, c.handler)
		var operations, longestWait float64
		for p := range 4 { // on a busy machine, views can fail, so any member may have led
			of := func(name string, replica int) float64 {
				return got[fmt.Sprintf("primary_%s{primary=%d,replica=%d}", name, p, replica)]
			}
			operations += of("operations_total", 2)
			longestWait = max(longestWait, of("longest_wait_seconds", p))
			assert.True(t, of("operations_total", 2) == 0 || of("seconds_total", 2) > 0, "the time of primary %d", p)
		}
		assert.Equal(t, got["operations_total{replica=2}"], operations)
		assert.Positive(t, longestWait)
	}, time.Minute, 50*time.Millisecond)
}

func TestSlowPrimaryIsExported(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 4, pbft.Config{Application: app{}})
	waits := &message.Waits{Slow: []message.SlowPrimary{{Replica: 3, WaitMillis: 1500}}}

	require.EventuallyWithT(t, func(t *assert.CollectT) {
		measure.OfReplica(c.replicas[1].Load()).Waits.Store(waits) // each view change replaces them
		assert.Subset(t, scrape(t, c.handler), map[string]float64{
			"primary_slow{primary=3,replica=1}": 1, "primary_slow{primary=2,replica=1}": 0, "primary_slow{primary=3,replica=0}": 0, "voting_power{replica=1}": 1,
		})
	}, time.Minute, 50*time.Millisecond)
}

func TestPrimaryStopsAndReturns(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := startCluster(t, 4, pbft.Config{Application: app{}})
	c.do("one", 3)
	c.await(map[string]float64{"fault_margin{replica=1}": 1, "peer_round_trip_seconds{peer=0,replica=1}": positive, "operations_total{replica=0}": 3})

	require.NoError(t, c.replicas[0].Load().Close())
	c.do("one", 3)
	c.await(map[string]float64{
		"running{replica=0}": 0, "stopped{reason=closed,replica=0}": 1, "is_primary{replica=0}": 0, "running{replica=1}": 1, "view{replica=1}": positive,
		"fault_margin{replica=1}": 0, "peer_responsive{peer=0,replica=1}": 0, "peer_connected{peer=0,replica=1}": 0,
		"peer_lag_blocks{peer=0,replica=1}": positive, "peer_responsive{peer=2,replica=1}": 1, "peer_lag_blocks{peer=2,replica=1}": 0,
	})
	changes := 0.0
	for name, v := range scrape(t, c.handler) {
		if strings.HasPrefix(name, "view_changes_total") && strings.Contains(name, "replica=1") {
			changes += v
		}
	}
	assert.Positive(t, changes)

	c.replicas[0].Store(nil)
	assert.NotContains(t, scrape(t, c.handler), "running{replica=0}")
	c.start(0)
	c.await(map[string]float64{"running{replica=0}": 1, "fault_margin{replica=1}": 1, "peer_lag_blocks{peer=0,replica=1}": 0})
	assert.NotContains(t, scrape(t, c.handler), "stopped{reason=closed,replica=0}")
}

func TestScrapeWhileTheApplicationHangs(t *testing.T) {
	t.Parallel()
	hanging, release := context.WithCancel(t.Context())
	defer release()
	c := startCluster(t, 4, pbft.Config{Application: app{hanging.Done()}})
	go func() {
		_, _ = c.client.Do(t.Context(), []byte("hang"))
		_, _ = c.client.Do(t.Context(), []byte("panic"))
	}()
	c.await(map[string]float64{"application_busy_seconds{replica=1}": positive, "operations_total{replica=1}": 0, "client_waiting_operations{state=outstanding}": 1})
	release()
	require.Eventually(t, func() bool { // the first replicas to stop may leave the others without a quorum
		values := scrape(t, c.handler)
		return values["stopped{reason=application,replica=0}"]+values["stopped{reason=application,replica=1}"]+
			values["stopped{reason=application,replica=2}"]+values["stopped{reason=application,replica=3}"] > 0
	}, time.Minute, 50*time.Millisecond)
}

// failingKey is an external signer that can be made to fail.
type failingKey struct {
	crypto.Signer
	fails atomic.Bool
}

func (k *failingKey) Sign(msg []byte) ([]byte, error) {
	if k.fails.Load() {
		return nil, errors.New("the token has expired")
	}
	return k.Signer.Sign(msg)
}

// A failing signer shows at the start, when it prevents links, and later, when the loop waits for it.
func TestScrapeWhileTheSignerFails(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := startCluster(t, 4, pbft.Config{Application: app{}})
	require.NoError(t, c.replicas[3].Load().Close())
	held, err := crypto.LoadKey(c.file(3, "key.pem"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(c.file(3, "node.toml"), []byte("genesis = '../genesis.toml'\nself = 3\nlog = 'log'\n"), 0o600))
	key := &failingKey{Signer: held}
	key.fails.Store(true)
	c.cfg.Key = key
	c.start(3)
	c.await(map[string]float64{"signer_failing{replica=3}": 1, "signer_failing{replica=0}": 0})
	key.fails.Store(false)
	healthy := map[string]float64{"signer_failing{replica=3}": 0, "ready{replica=3}": 1, "fault_margin{replica=3}": 1, "peer_responsive{peer=0,replica=3}": 1}
	c.await(healthy)
	assert.HTTPBodyContains(t, c.handler.ServeHTTP, http.MethodGet, "/metrics", nil, `twothirds_running{replica="3",replica_id="3"} 1`)

	key.fails.Store(true)
	var values map[string]float64
	require.EventuallyWithT(t, func(each *assert.CollectT) {
		_, err := c.client.Do(t.Context(), []byte("one"))
		require.NoError(each, err)
		values = scrape(each, c.handler)
		assert.GreaterOrEqual(each, values["loop_age_seconds{replica=3}"], 3.0)
		assert.Positive(each, values["signer_failing{replica=3}"])
	}, time.Minute, 100*time.Millisecond)
	assert.Zero(t, values["ready{replica=3}"])
	assert.NotContains(t, values, "fault_margin{replica=3}")
	assert.NotContains(t, values, "peer_responsive{peer=0,replica=3}")
	key.fails.Store(false)
	c.await(healthy)
}

func TestSnapshots(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := startCluster(t, 4, pbft.Config{Application: app{}, KeepBytes: 16 << 10, SkipSnapshotTest: true})
	c.do("one", 130)
	c.await(map[string]float64{
		"snapshot_duration_seconds_count{replica=0}": positive, "snapshot_pause_duration_seconds_count{replica=0}": positive,
		"snapshot_failures_total{replica=0}": 0, "stable_block{replica=0}": positive, "disk_free_bytes{replica=0}": positive,
	})
}

func TestRemovedMemberDisappears(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := startCluster(t, 5, pbft.Config{Application: app{}})
	c.await(map[string]float64{"peer_responsive{peer=4,replica=0}": 1, "evidence{culprit=4,replica=0}": 0, "client_peer_connected{peer=4}": 1})

	list := slices.Clone(c.client.Members().List())
	list[4].Power = 0
	c.change(list)
	c.change(list[:4])
	c.await(map[string]float64{"epoch{replica=0}": 2, "epoch{replica=1}": 2, "epoch{replica=2}": 2, "epoch{replica=3}": 2, "members{replica=0}": 4})
	c.await(map[string]float64{"member_changes_left{replica=0}": 4650})
	c.replicas[4].Store(nil)
	for name := range scrape(t, c.handler) {
		assert.NotRegexp(t, `(peer|culprit)=4`, name)
	}
}

func TestHandler(t *testing.T) {
	stats := metrics.GatewayStats{Connections: 1, Accepted: 2, Refused: 3, Commands: 4, Operations: 5, Queries: 6, Failed: 7}
	values := scrape(t, metrics.Handler(metrics.NewGatewayCollector(func() metrics.GatewayStats { return stats })))
	assert.Subset(t, values, map[string]float64{
		"gateway_connections": 1, "gateway_connections_accepted_total": 2, "gateway_connections_refused_total": 3, "gateway_commands_total": 4,
		"gateway_batches_total{kind=operation}": 5, "gateway_batches_total{kind=query}": 6, "gateway_failed_batches_total": 7,
	})
	assert.Contains(t, values, "go_goroutines")
	assert.Regexp(t, `build_info\{goversion=go.+,revision=.*,version=.+\}:1`, fmt.Sprint(values))
}

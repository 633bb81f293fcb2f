package guides_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

func admitting(rules state.Config) state.Config {
	rejected := prometheus.NewCounter(prometheus.CounterOpts{Name: "auction_rejected_total"})
	rules.Metrics = rejected
	rules.AdmitClient = func(_ message.PublicKey, op []byte) error {
		if len(op) > 1000 {
			rejected.Inc()
			return errors.New("the operation is too long")
		}
		return nil
	}
	return rules
}

// startAlone starts a cluster of one replica in net, and returns its admin address.
func startAlone(t *testing.T, rules state.Config) (admin string) {
	t.Chdir(t.TempDir())
	ports, err := loopback.Listen(2)
	require.NoError(t, err)
	admin = ports[1].Addr().String()
	cluster := twothirds.Testnet{Addresses: []string{ports[0].Addr().String()}, Admin: []string{admin}}
	require.NoError(t, cluster.Write("net"))
	store, err := rules.Open("state")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, store.Close()) })
	ports.Close()
	replica, err := twothirds.Start("net/replica0/node.toml", pbft.Config{Application: store, AllowFewer: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, replica.Close()) })
	return admin
}

func TestRejectionIsCounted(t *testing.T) {
	longtest.Slow(t)
	admin := startAlone(t, admitting(state.Config{Apply: apply}))

	_, err := dial(t).Do(t.Context(), make([]byte, 1001))

	require.ErrorIs(t, err, client.ErrRejected)
	require.ErrorContains(t, err, "the operation is too long")
	require.Regexp(t, `\nauction_rejected_total [1-9]`, scrape(t, admin))
}

// The default registry, which package promauto fills, has the same collectors of the runtime as the replica.
func TestRegistryMayDescribeTheRuntime(t *testing.T) {
	longtest.Slow(t)
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registry.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: "process_orders_total"}))

	page := scrape(t, startAlone(t, state.Config{Apply: apply, Metrics: registry}))

	for _, name := range []string{"process_orders_total", "go_goroutines", "twothirds_build_info"} {
		require.Contains(t, page, "\n"+name)
	}
}

func TestPanicInMetricsIsAProblem(t *testing.T) {
	longtest.Slow(t)
	broken := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "broken"}, func() float64 { panic("no value") })

	admin := startAlone(t, state.Config{Apply: apply, Metrics: broken})

	listed := func() bool {
		return strings.Contains(scrape(t, admin), `twothirds_problem{kind="panic",replica="0",replica_id="0"} 1`)
	}
	require.Eventually(t, listed, 30*time.Second, 100*time.Millisecond)
}

func scrape(t *testing.T, admin string) string {
	response, err := http.Get("http://" + admin + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(page)
}

package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// On every kind of link, no operation is faster than its message delays allow, wherever the client is.
func TestRegions(t *testing.T) {
	longtest.Slow(t)
	for _, cfg := range []cluster.Config{{Link: "memory", Log: "memory"}, {}, {Class: "A", Signed: true}} {
		for at, least := range map[string]time.Duration{"0": 40 * time.Millisecond, "1": 50 * time.Millisecond} {
			cfg := cfg
			cfg.Regions = regions.Config{Map: "10ms", Clients: at}
			t.Run(fmt.Sprintf("%s%s/%s", cfg.Class, cfg.Link, at), func(t *testing.T) {
				if cfg.Class == "A" {
					longtest.Only(t)
				}
				t.Parallel()
				r := run(t, start(t, cfg), benchmarks.Load{Clients: 2, Outstanding: 1, Payload: 16, Rate: 50, For: 300 * time.Millisecond})
				require.GreaterOrEqual(t, r.Latency.P50, least*999/1000)
				require.Contains(t, r.System, "/regions=10ms/clients-at="+at)
				require.Contains(t, r.About, fmt.Sprintf("regions: the minimum latency of an operation is %v while replica 0 is primary", least))
			})
		}
	}
}

// In a single-process cluster with regions, a replica can be paused through the relay.
func TestStandstill(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := start(t, cluster.Config{Regions: regions.Config{Map: "1ms"}})
	k, err := c.Dial(t.Context(), 0)
	require.NoError(t, err)
	require.NoError(t, k.Do(t.Context(), []byte("with all")))
	require.NoError(t, c.Pause(0))
	require.NoError(t, k.Do(t.Context(), []byte("without the primary")))
	require.NotZero(t, c.Primary())
	require.NoError(t, c.Resume(0))
	require.NoError(t, c.Check(t.Context(), 2, 2), "it catches up")
	require.NoError(t, k.Close())
}

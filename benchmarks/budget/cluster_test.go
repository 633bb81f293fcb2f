package budget

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/cluster"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// callers dials clients and has each complete one operation.
func callers(t *testing.T, c *cluster.Cluster, n int) []benchmarks.Caller {
	var list []benchmarks.Caller
	for i := range n {
		k, err := c.Dial(t.Context(), i)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, k.Close()) })
		require.NoError(t, k.Do(t.Context(), make([]byte, opSize)))
		list = append(list, k)
	}
	return list
}

// spend has each client run operations concurrently, and returns the cost per operation for the process and its
// replicas.
func spend(t *testing.T, c *cluster.Cluster, clients []benchmarks.Caller, outstanding, each int) map[string]float64 {
	before, mallocs := c.Counters(), allocated()
	var all sync.WaitGroup
	for _, k := range clients {
		for range outstanding {
			all.Go(func() {
				op := make([]byte, opSize)
				for range each {
					if err := k.Do(t.Context(), op); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
	}
	all.Wait()
	n := float64(len(clients) * outstanding * each)
	want := before.Executed + uint64(c.Replicas())*uint64(n)
	require.Eventually(t, func() bool { return c.Counters().Executed >= want }, 10*time.Second, 5*time.Millisecond)
	s := c.Counters().Minus(before)
	return map[string]float64{
		"signed": float64(s.Signed) / n, "verified": float64(s.Verified) / n, "syncs": float64(s.Syncs) / n,
		"log-bytes": float64(s.LogBytes) / n, "wire-bytes": float64(s.WireBytes) / n, "client-bytes": float64(s.ClientBytes) / n,
		"allocations": float64(allocated()-mallocs) / n,
	}
}

// warmUp spreads some load over virtual time. A primary disperses blocks until it has measured its round trips and
// deliveries (spec B7), and operations alone take no time here.
func warmUp(t *testing.T, c *cluster.Cluster, clients []benchmarks.Caller) {
	for range 8 {
		time.Sleep(250 * time.Millisecond)
		spend(t, c, clients, 16, 2)
	}
}

func allocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.Mallocs
}

// bounds limits the cost of an operation in a cluster of four with file logs and in-memory links. Scheduling decides
// which work shares a write or a sync, so the figures vary and each bound has a margin.
var bounds = map[string]map[string]float64{
	// Sequential operations. It varies which votes arrive in time to be needed, and which records share a sync.
	"one": {
		"signed":       8.1,  // 8, and a CHECKPOINT of each replica after 128 blocks
		"verified":     24.2, // 18: votes that arrive after a quorum are not verified, but all may arrive before it
		"syncs":        8.8,  // 7.7: at most 2 per replica, one for PREPARE and one for COMMIT
		"log-bytes":    10_500,
		"wire-bytes":   4_500, // 4,060: a vote is retransmitted if the loop stalls
		"client-bytes": 700,
		"allocations":  720, // 690, all goroutines of replicas and client included
	},
	// Concurrent operations. Block sizes vary, and with them each operation's share of the allocations per block.
	"many": {
		"wire-bytes":   1_000, // 880, and 1,250 if the blocks are dispersed
		"client-bytes": 680,
		"allocations":  50, // 38
	},
}

// The test uses virtual time, so a busy machine causes no retransmissions.
func TestClusterBounds(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c, err := cluster.Start(t.Context(), cluster.Config{Link: "memory", Dir: dir})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
		clients := callers(t, c, 4)
		require.Empty(t, above(bounds["one"], spend(t, c, clients[:1], 1, interval)), "one")
		warmUp(t, c, clients)
		require.Empty(t, above(bounds["many"], spend(t, c, clients, 16, 16)), "many")
	})
}

func above(most, is map[string]float64) (list []string) {
	for measure, limit := range most {
		if is[measure] > limit && !(raced && measure == "allocations") {
			list = append(list, fmt.Sprintf("%s: %.2f, and %.2f allowed", measure, is[measure], limit))
		}
	}
	return list
}

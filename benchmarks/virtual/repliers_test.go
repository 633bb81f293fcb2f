package virtual_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// slowDisks is a cluster in which many clients share each block.
var slowDisks = virtual.Config{Delay: 5 * time.Millisecond, Near: 5 * time.Millisecond, Sync: 10 * time.Millisecond, Interval: 16}

// When a replier is silent, slow or wrong, the clients' p99 latency is back to normal within a second (spec H3).
func TestFaultyReplier(t *testing.T) {
	longtest.Slow(t)
	for _, fault := range []string{"silent-replier", "slow-replier", "wrong-replier"} {
		load := benchmarks.Load{Clients: 100, Outstanding: 1, Payload: 16, For: 2400 * time.Millisecond, Fault: fault}
		r := play(t, slowDisks, load)
		t.Logf("%s: p99 of %v is back after %v; the longest operation took %v", fault, r.Fault.P99Before, r.Fault.Recovery, r.Latency.Max)
		require.Greater(t, r.Latency.Max, r.Fault.P99Before*11/10, "%s: the clients notice the fault", fault)
		require.GreaterOrEqual(t, r.Fault.Recovery, time.Duration(0), fault)
		require.Less(t, r.Fault.Recovery, 500*time.Millisecond, fault)
		require.Less(t, r.Latency.Max, 200*time.Millisecond, "%s: no operation waits for a retry timeout", fault)
	}
}

// With many clients, an operation takes one frame to the primary and f+1 replies, instead of n (spec H1).
func TestFewReplies(t *testing.T) {
	longtest.Slow(t)
	s, err := virtual.Spend(t.Context(), slowDisks, virtual.Work{Clients: 100, Outstanding: 1, Payload: 16, Operations: 5000})
	require.NoError(t, err)
	require.Less(t, float64(s.Letters)/float64(s.Operations), 1+2+0.5, "all reply at first, and to small blocks")
}

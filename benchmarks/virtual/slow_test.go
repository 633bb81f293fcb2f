package virtual_test

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

var beyond = flag.Bool("beyond", false, "make f+1 replicas slow")

// Replicas that are not needed for a quorum do not limit throughput. With f slow replicas, at least 90% of it remains.
func TestSlowReplicas(t *testing.T) {
	longtest.Slow(t)
	load := benchmarks.Load{Clients: 16, Outstanding: 16, Payload: 256, Warm: 100 * time.Millisecond, For: 300 * time.Millisecond}
	slow := 1
	if *beyond {
		slow++
	}
	all, quorum := play(t, virtual.Config{Interval: 16}, load), play(t, virtual.Config{Interval: 16, Slow: slow}, load)
	t.Logf("%.0f operations a second, and %.0f with %d of 4 replicas slow", all.PerSec, quorum.PerSec, slow)
	require.Greater(t, quorum.PerSec, 0.9*all.PerSec)
}

package virtual_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Clients submit 2 MB at once, and the primary needs more than a timeout to send it to three backups. Meanwhile the
// backups pull blocks and forward requests. That traffic queues behind the blocks, so the link carries little else and
// the primary keeps its view (spec D2, T1).
func TestNarrowLinesCarryBlocks(t *testing.T) {
	longtest.Slow(t)
	for _, c := range []struct {
		megabits int
		signed   bool
	}{{50, false}, {100, false}, {100, true}} {
		t.Run(fmt.Sprintf("%d Mbit, signed %v", c.megabits, c.signed), func(t *testing.T) {
			cfg := virtual.Config{Regions: regions.Config{Map: "50ms", Clients: "0"}, Bandwidth: c.megabits * 1e6 / 8, Signed: c.signed, NoDispersal: true}
			r := play(t, cfg, benchmarks.Load{Clients: 64, Outstanding: 128, Payload: 256, For: 8 * time.Second})
			require.Zero(t, r.Views)
			require.Greater(t, r.PerSec*3*256, 0.85*float64(cfg.Bandwidth), "operations a second: %.0f", r.PerSec)
		})
	}
}

// A burst needs seconds to reach the primary. The clients wait for it, and do not fill every link with copies (spec
// X2).
func TestBurstKeepsTheView(t *testing.T) {
	longtest.Slow(t)
	for _, n := range []int{4, 7} {
		cfg := virtual.Config{Replicas: n, Bandwidth: 10e6 / 8, Signed: true}
		r := play(t, cfg, benchmarks.Load{Clients: 64, Outstanding: 8, Payload: 4096, Warm: 3 * time.Second, For: 9 * time.Second})
		require.Zero(t, r.Views)
		require.Greater(t, r.PerSec*4096, 0.4*float64(cfg.Bandwidth))
	}
}

// Requests wait at a primary whose link is full. Fifteen backups do not send them to each other so often that the
// blocks are late (spec T9).
func TestLargeRequestsKeepTheView(t *testing.T) {
	longtest.Slow(t)
	cfg := virtual.Config{Replicas: 16, Bandwidth: 100e6 / 8, Signed: true, NoDispersal: true}
	r := play(t, cfg, benchmarks.Load{Clients: 8, Outstanding: 1, Payload: 65536, For: 6 * time.Second})
	require.Zero(t, r.Views)
	require.Less(t, r.Cost.System.WireBytes, 4*15*65536*uint64(r.Done), "bytes between replicas")
}

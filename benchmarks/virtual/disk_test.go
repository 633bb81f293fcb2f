package virtual_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// If PREPAREs return before an early sync would finish, the COMMIT would wait for that sync and then for its own (spec
// N7).
func TestNearMembersSyncOnce(t *testing.T) {
	longtest.Slow(t)
	cfg := virtual.Config{Sync: 10 * time.Millisecond, NoDispersal: true} // the operations stay in one block
	r := play(t, cfg, benchmarks.Load{Clients: 1, Outstanding: 3, Payload: 64 << 10, Warm: 2 * time.Second, For: time.Second})
	require.Less(t, r.Latency.P50, 2*cfg.Sync)
}

// A decision waits for several syncs however few bytes it has, so a slow disk must not shrink the flight limit (spec
// B4).
func TestSlowDiskIsNoNarrowLink(t *testing.T) {
	longtest.Slow(t)
	const sync = 200 * time.Millisecond
	load := benchmarks.Load{Clients: 16, Outstanding: 32, Payload: 4096, For: 15 * time.Second, Drain: time.Second}
	r, err := virtual.Run(t.Context(), virtual.Config{Sync: sync}, load)
	require.NoError(t, err)
	require.Greater(t, r.PerSec, float64(load.Clients*load.Outstanding)/(3*sync).Seconds(), "all that is offered within three syncs")
}

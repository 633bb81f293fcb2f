package virtual

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// These tests show what the clients' rules achieve together (spec X2). All times are virtual.

// acrossRegions returns four replicas that are 50 ms apart, with the clients beside the first primary.
func acrossRegions(t *testing.T, megabits int, load benchmarks.Load) *world {
	t.Helper()
	load.Seed = 1
	cfg := Config{Signed: true, Seed: 1, Bandwidth: megabits * megabit, Regions: regions.Config{Map: "50ms", Clients: "0"}}
	w, err := newWorld(cfg, &load)
	require.NoError(t, err)
	return w
}

// After a failover, no operation waits for a backup's ration.
func TestFailoverLeavesNoStragglers(t *testing.T) {
	longtest.Slow(t)
	for fault, most := range map[string]time.Duration{"killed-primary": 1100 * time.Millisecond, "stopped-primary": 1500 * time.Millisecond} {
		load := benchmarks.Load{Clients: 16, Outstanding: 1000, Payload: 256, Rate: 2000, Warm: 2 * time.Second, For: 9 * time.Second, Fault: fault}

		r, _ := measured(t, acrossRegions(t, 10_000, load))

		require.LessOrEqual(t, r.Latency.Max, most, fault)
	}
}

// A lasting backlog of many seconds fills the links with blocks, and not with copies.
func TestBacklogCausesNoCollapse(t *testing.T) {
	longtest.Slow(t)
	cases := []struct {
		megabits, clients, outstanding, payload int
		perSecond                               float64
		views                                   uint64
	}{
		{4, 64, 1000, 256, 950, 1},
		{10, 200, 1, 32 << 10, 15, 4},
		{10, 64, 512, 256, 2600, 0},
		{4, 1000, 1, 1 << 10, 180, 5}, // the first primary may find pieces no faster, and send whole blocks for its term (P2)
	}
	for _, c := range longtest.Pick(cases[:2], cases) {
		t.Run(fmt.Sprintf("%d x %d", c.clients, c.outstanding), func(t *testing.T) {
			load := benchmarks.Load{Clients: c.clients, Outstanding: c.outstanding, Payload: c.payload, For: time.Minute}

			r, _ := measured(t, acrossRegions(t, c.megabits, load))

			require.Greater(t, r.PerSec, c.perSecond)
			require.LessOrEqual(t, r.Views, c.views)
		})
	}
}

// Clients do not take a primary that delays requests for an overloaded one. They have it replaced, or send through the
// backups if it delays only what they send directly.
func TestClientsEscapeADelayingPrimary(t *testing.T) {
	longtest.Slow(t)
	sudden := func(at time.Duration) time.Duration {
		if at < 3*time.Second {
			return 0
		}
		return 475 * time.Millisecond
	}
	creeping := func(at time.Duration) time.Duration { return at / 20 }
	for name, c := range map[string]struct {
		delay      func(at time.Duration) time.Duration
		directOnly bool
		warm       time.Duration
		perSecond  float64
	}{
		"sudden":           {sudden, false, 18 * time.Second, 1800}, // a client may need a probe, after 10 to 15 s
		"creeping":         {creeping, false, 30 * time.Second, 1800},
		"sudden, direct":   {sudden, true, 18 * time.Second, 1200},
		"creeping, direct": {creeping, true, 30 * time.Second, 1200},
	} {
		t.Run(name, func(t *testing.T) {
			w := acrossRegions(t, 10_000, benchmarks.Load{Clients: 4, Outstanding: 128, Payload: 256, Warm: c.warm, For: 20 * time.Second})
			w.replicas[0].dawdle = func(v message.Verified) time.Duration {
				if w.origin.IsZero() || v.Message().Kind() != message.KindRequests || c.directOnly && !v.FromClient() {
					return 0
				}
				return c.delay(w.since(w.now))
			}

			r, _ := measured(t, w)

			require.Greater(t, r.PerSec, c.perSecond)
		})
	}
}

package virtual

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/longtest"
	"github.com/twothirds-bft/twothirds/internal/replica/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

const megabit = 1e6 / 8

// narrowUplinks returns a cluster in which only the outgoing links are narrow, so that a burst reaches the primary at
// once.
func narrowUplinks(t *testing.T, cfg Config, load *benchmarks.Load) *world {
	t.Helper()
	w, err := newWorld(cfg, load)
	require.NoError(t, err)
	for _, r := range w.replicas {
		r.in.perSecond = 10_000 * megabit
	}
	return w
}

// reconfigure replaces a replica that has not run yet by one with another configuration.
func reconfigure(t *testing.T, r *replica, change func(*core.Config)) {
	t.Helper()
	cfg, res := r.config(), r.disk.recover(r.w.root)
	change(&cfg.Core)
	res.Now, res.Bootstrap = r.w.now, true
	n, err := node.New(cfg, res)
	require.NoError(t, err)
	r.node = n
}

// The backups judge a primary by the rate that they measure among themselves. It keeps its view if it is nearly as fast
// as they are, and loses it if it is much slower, whether by its link or on purpose (spec T2).
func TestPrimaryIsJudgedByTheBackupsRate(t *testing.T) {
	for _, c := range []struct {
		name             string
		primary, backups int // Mbit/s
		throttles        bool
		views            uint64
	}{
		{name: "a little slower", primary: 7, backups: 10},
		{name: "much slower", primary: 4, backups: 20, views: 1},
		{name: "throttling", primary: 40, backups: 40, throttles: true, views: 1},
	} {
		for _, signed := range longtest.Pick([]bool{false}, []bool{false, true}) {
			t.Run(fmt.Sprintf("%s, signed %v", c.name, signed), func(t *testing.T) {
				if c.throttles {
					longtest.Only(t)
				}
				cfg := Config{Regions: regions.Config{Map: "50ms", Clients: "0"}, Bandwidth: c.backups * megabit, Signed: signed}
				w := narrowUplinks(t, cfg, &benchmarks.Load{Clients: 64, Outstanding: 128, Payload: 256, For: 12 * time.Second, Drain: time.Second})
				w.replicas[0].out.perSecond = c.primary * megabit
				if c.throttles { // it proposes one request per round trip, but still overdue requests first
					reconfigure(t, w.replicas[0], func(cfg *core.Config) { cfg.WindowBytes, cfg.BlockBytes = 1, 64<<10 })
				}
				require.NoError(t, w.connect(t.Context()))
				require.Zero(t, system{w}.View())
				require.NoError(t, w.drive(t.Context()))
				require.NoError(t, w.wrong)
				require.Equal(t, c.views, system{w}.View())
			})
		}
	}
}

// Clients offer 16 MB to links that need 100 s to carry them. The backlog waits at the primary, which keeps its view
// (spec B4, T2).
func TestOverloadKeepsTheView(t *testing.T) {
	longtest.Only(t)
	for _, cfg := range []Config{{}, {Signed: true}, {NoDispersal: true}, {Signed: true, NoDispersal: true}} {
		cfg.Regions, cfg.Bandwidth = regions.Config{Map: "50ms", Clients: "0"}, 4*megabit
		w := narrowUplinks(t, cfg, &benchmarks.Load{Clients: 64, Outstanding: 1000, Payload: 256, For: 30 * time.Second, Drain: time.Second})
		r, err := w.run(t.Context())
		require.NoError(t, err)
		require.Zero(t, r.Views, r.System)
		require.Greater(t, r.PerSec*3*256, 0.85*float64(cfg.Bandwidth), r.System)
	}
}

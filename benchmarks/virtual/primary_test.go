package virtual

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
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

// Clients adapt to a primary whose link is narrower than the backups' links, so the cluster delivers at least what that
// link carries (spec X2).
func TestNarrowPrimaryFillsItsLink(t *testing.T) {
	longtest.Slow(t)
	for primary, backups := range map[int]int{7: 10, 4: 20} {
		for _, signed := range []bool{false, true} {
			cfg := Config{Regions: regions.Config{Map: "50ms", Clients: "0"}, Bandwidth: backups * megabit, Signed: signed}
			w := narrowUplinks(t, cfg, &benchmarks.Load{Clients: 64, Outstanding: 128, Payload: 256, Warm: 4 * time.Second, For: 8 * time.Second})
			w.replicas[0].out.perSecond = primary * megabit

			r, _ := measured(t, w)

			require.Greater(t, r.PerSec*256, 0.45*float64(primary*megabit), r.System)
			if 2*primary > backups {
				require.Zero(t, r.Views, r.System)
			}
		}
	}
}

// A primary that proposes one request in each round trip and never hands over is replaced after its term (spec T8).
func TestThrottlingPrimaryIsReplaced(t *testing.T) {
	longtest.Slow(t)
	cfg := Config{Regions: regions.Config{Map: "50ms", Clients: "0"}, Bandwidth: 40 * megabit, Signed: true, Term: 10 * time.Second}
	w := narrowUplinks(t, cfg, &benchmarks.Load{Clients: 64, Outstanding: 128, Payload: 256, For: 12 * time.Second, Drain: time.Second})
	reconfigure(t, w.replicas[0], func(cfg *core.Config) {
		cfg.WindowBytes, cfg.BlockBytes = 1, 64<<10
		cfg.Term = time.Hour
	})
	w.uncomplaining = true

	r, _ := measured(t, w)

	require.EqualValues(t, 1, r.Views)
}

// A request is pending for the three message delays of its decision, so many are pending when replicas are far apart.
// Once a primary that keeps up knows the rate, it rejects none of them (spec T1).
func TestFarPrimaryHasRoom(t *testing.T) {
	longtest.Slow(t)
	cfg := Config{Regions: regions.Config{Map: "200ms", Clients: "0"}}
	w, err := newWorld(cfg, &benchmarks.Load{Clients: 16, Outstanding: 200, Payload: 256, Rate: 2000, Warm: 8 * time.Second, For: 4 * time.Second})
	require.NoError(t, err)
	w.uncomplaining = true // a real client learns the distance from its handshakes (spec T13)

	r, err := w.run(t.Context())

	require.NoError(t, err)
	require.Empty(t, r.Unsafe)
	require.Zero(t, r.Cost.System.Repeated)
	require.Less(t, r.Latency.P99, 900*time.Millisecond)
}

// Clients offer 16 MB to links that need 100 s to carry them. The backlog waits at the primary, which keeps its view
// (spec B4, T2). Without dispersal, signed requests wait for three timeouts at the backups. They know no other primary yet,
// and would see the same if this one had invented its load, so they depose it. Its successor stays (spec T11).
func TestOverloadKeepsTheView(t *testing.T) {
	longtest.Slow(t)
	for _, cfg := range []Config{{}, {Signed: true}, {NoDispersal: true}, {Signed: true, NoDispersal: true}} {
		cfg.Regions, cfg.Bandwidth = regions.Config{Map: "50ms", Clients: "0"}, 4*megabit
		cfg.Term = time.Minute
		w := narrowUplinks(t, cfg, &benchmarks.Load{Clients: 64, Outstanding: 1000, Payload: 256, For: 30 * time.Second, Drain: time.Second})
		w.uncomplaining = true
		r, err := w.run(t.Context())
		require.NoError(t, err)
		if cfg.Signed && cfg.NoDispersal {
			require.EqualValues(t, 1, r.Views, r.System)
			require.Equal(t, core.CauseNeglect, w.replicas[3].node.Core().Left()[0].Cause)
		} else {
			require.Zero(t, r.Views, r.System)
		}
		bytes := 256.0
		if cfg.Signed {
			bytes += 64 / 4 // under this overload, a signature covers a bundle of only 1 KiB (spec X2)
		}
		require.Greater(t, r.PerSec*3*bytes, 0.8*float64(cfg.Bandwidth), r.System) // the first blocks are too large, and are also pulled
	}
}

// The clients' first requests queue at the primary for longer than their timeouts. They keep those requests from the backups while
// earlier ones are answered, or the backups would lose patience in about every fifth cluster of this kind (spec X2, T11).
func TestOverloadOfAnySizeKeepsTheView(t *testing.T) {
	longtest.Slow(t)
	for clients := 46; clients <= 70; clients += 6 {
		cfg := Config{Signed: true, Regions: regions.Config{Map: "25ms", Clients: "0"}, Bandwidth: 4 * megabit}
		w := narrowUplinks(t, cfg, &benchmarks.Load{Clients: clients, Outstanding: 1000, Payload: 256, For: 6 * time.Second, Drain: time.Second})

		r, err := w.run(t.Context())

		require.NoError(t, err)
		require.Zero(t, r.Views, "%d clients", clients)
	}
}

// Clients that start together send 256 KB at once, which takes a slow disk 17 ms to write. The write overlaps with the
// PREPAREs, so no operation waits for it (spec N7).
func TestBurstIsSyncedWhileVotesTravel(t *testing.T) {
	longtest.Slow(t)
	const period = 90 * time.Millisecond
	slowest := func(perMB time.Duration) time.Duration {
		cfg := Config{Regions: regions.Config{Map: "15ms", Clients: "0"}, SyncMB: perMB, NoDispersal: true}
		w, err := newWorld(cfg, &benchmarks.Load{Clients: 4, Outstanding: 1, Payload: 64 << 10, Warm: 3 * time.Second, For: 2 * time.Second})
		require.NoError(t, err)
		w.replicas[0].dawdle = func(v message.Verified) time.Duration { // the requests arrive together
			if v.Message().Kind() != message.KindRequests {
				return 0
			}
			return period - time.Duration(w.now.Nanos())%period
		}
		var longest time.Duration
		for at := w.load.Warm; at < w.load.Warm+w.load.For; at += period {
			w.after(at, func() {
				for _, c := range w.clients {
					longest = max(longest, time.Duration(c.served.Nanos())%period)
				}
			})
		}
		measured(t, w)
		return longest
	}

	slow, fast := slowest(64*time.Millisecond), slowest(time.Nanosecond)

	t.Logf("the slowest takes %v, and %v if bytes cost the disk nothing", slow, fast)
	require.Less(t, slow, fast+4*time.Millisecond, "a quarter of the write")
}

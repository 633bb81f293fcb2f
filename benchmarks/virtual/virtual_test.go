package virtual_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/benchmarks/virtual"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func play(t *testing.T, cfg virtual.Config, load benchmarks.Load) *benchmarks.Result {
	t.Helper()
	r, err := virtual.Run(t.Context(), cfg, load)
	require.NoError(t, err)
	require.Empty(t, r.Unsafe)
	require.Empty(t, r.Behind)
	require.Equal(t, r.Acknowledged, r.Ordered)
	require.Equal(t, "C", r.Class)
	return r
}

// figures returns the parts of a result that must be equal for equal seeds.
func figures(r *benchmarks.Result) benchmarks.Result {
	f := *r
	f.Started, f.Machine = time.Time{}, benchmarks.Machine{}
	return f
}

func TestSeedsDecide(t *testing.T) {
	longtest.Slow(t)
	load := benchmarks.Load{Clients: 4, Outstanding: 64, Payload: 256, Rate: 3000, Seed: 7, Warm: 50 * time.Millisecond, For: 150 * time.Millisecond}
	a := play(t, virtual.Config{Seed: 7}, load)
	require.Equal(t, figures(a), figures(play(t, virtual.Config{Seed: 7}, load)))
	require.NotEqual(t, figures(a), figures(play(t, virtual.Config{Seed: 8}, load)), "its delays are others")
}

// On an idle cluster, an operation takes three message delays between replicas (body, PREPARE, COMMIT), each with up to
// 10% jitter, plus the sync that COMMIT waits for and some CPU time.
func TestIdleLatency(t *testing.T) {
	cfg := virtual.Config{Delay: 10 * time.Millisecond, Near: 1, Sync: time.Millisecond}
	r := play(t, cfg, benchmarks.Load{Clients: 1, Outstanding: 1, Payload: 256, For: time.Second})
	require.Greater(t, r.Latency.P50, 3*cfg.Delay+cfg.Sync)
	require.Less(t, r.Latency.P50, 3*cfg.Delay*11/10+cfg.Sync+500*time.Microsecond)
}

// With regions, the latency is the sum of the message delays wherever the client is. A lost packet adds a round trip.
func TestRegions(t *testing.T) {
	load := benchmarks.Load{Clients: 1, Outstanding: 1, Payload: 256, For: 4 * time.Second}
	p50 := func(c regions.Config) time.Duration {
		r := play(t, virtual.Config{Regions: c}, load)
		require.Contains(t, r.System, "/regions=")
		return r.Latency.P50
	}
	for at, least := range map[string]time.Duration{"0": 200 * time.Millisecond, "3": 250 * time.Millisecond} {
		took := p50(regions.Config{Map: "50ms", Clients: at})
		require.Greater(t, took, least)
		require.Less(t, took, least+3*time.Millisecond, "and nothing that waits for a second round trip")
	}
	require.Greater(t, p50(regions.Config{Map: "50ms", Clients: "0", Loss: 20}), 250*time.Millisecond)
}

// A home saves one message delay, and the result says that the clients had one (spec H5).
func TestHome(t *testing.T) {
	load := benchmarks.Load{Clients: 1, Outstanding: 1, Payload: 256, For: 4 * time.Second}
	for at, least := range map[string]time.Duration{"0": 150 * time.Millisecond, "3": 200 * time.Millisecond} {
		r := play(t, virtual.Config{Home: true, Regions: regions.Config{Map: "50ms", Clients: at}}, load)
		require.InDelta(t, least, r.Latency.P50, float64(3*time.Millisecond))
		require.Contains(t, r.System, "/home=on")
		require.Contains(t, r.About, "regions: the minimum latency of an operation is "+least.String()+" while replica 0 is primary")
	}
}

// For a single request at n=4, each replica signs a PREPARE and a COMMIT and syncs once. It verifies the other votes of
// a quorum, and at most those of one more replica.
func TestCosts(t *testing.T) {
	r := play(t, virtual.Config{}, benchmarks.Load{Clients: 1, Outstanding: 1, Payload: 1000, For: 200 * time.Millisecond})
	s, done := &r.Cost.System, float64(r.Done)
	require.InDelta(t, 4, float64(s.Executed)/done, 0.1)
	require.InDelta(t, 8, float64(s.Signed)/done, 0.3)
	require.GreaterOrEqual(t, float64(s.Verified)/done, 4*2*2-0.5)
	require.LessOrEqual(t, float64(s.Verified)/done, 4*2*3+0.5)
	require.Greater(t, s.WireBytes, uint64(3*1000*r.Done), "a body goes to three")
	require.Less(t, s.WireBytes, uint64((3*1100+24*150)*r.Done), "and there are 24 votes")
	require.InDelta(t, 4, float64(s.Syncs)/done, 0.3)
	require.Positive(t, s.CPU)
	require.Zero(t, r.Cost.OwnCPU)
}

// CPU costs limit throughput: expensive signature checks slow down a CPU-bound cluster.
func TestCostsBound(t *testing.T) {
	longtest.Slow(t)
	load := benchmarks.Load{Clients: 4, Outstanding: 16, Payload: 256, For: 300 * time.Millisecond}
	dear := virtual.DefaultCosts("tls")
	dear.Verify = time.Millisecond
	fast, slow := play(t, virtual.Config{Cores: 1}, load), play(t, virtual.Config{Cores: 1, Costs: &dear}, load)
	require.Less(t, slow.PerSec, fast.PerSec/2)
	require.LessOrEqual(t, slow.Cost.System.CPU, 4*slow.Window+time.Millisecond, "four cores cannot work more")
}

// The primary is killed or paused, and then returns. This causes one view change and loses nothing. The gap is the view
// timeout (500 ms) and a few message delays. A paused primary keeps its links, so the client's timeout (at least 250 ms)
// comes on top.
func TestPrimaryFails(t *testing.T) {
	longtest.Slow(t)
	load := benchmarks.Load{Clients: 8, Outstanding: 64, Payload: 256, Rate: 400, Warm: 300 * time.Millisecond, For: 3 * time.Second}
	for fault, least := range map[string]time.Duration{"killed-primary": 500 * time.Millisecond, "stopped-primary": 750 * time.Millisecond} {
		load.Fault = fault
		r := play(t, virtual.Config{}, load)
		require.Equal(t, r.Submitted, r.Acknowledged)
		require.Equal(t, uint64(1), r.Fault.Views)
		require.Equal(t, uint64(1), r.Views)
		require.Positive(t, r.Cost.System.Repeated, "what the primary had been given")
		require.Less(t, r.Cost.System.Repeated, r.Cost.System.Sent)
		require.Greater(t, r.Fault.Gap, least)
		require.Less(t, r.Fault.Gap, least+200*time.Millisecond)
	}
}

// A busy replica executes blocks before their commit certificates are in its log. If it is killed then, it must restart
// from its stable checkpoint and catch up.
func TestBusyPrimaryRestarts(t *testing.T) {
	longtest.Slow(t)
	for seed := range longtest.Pick[uint64](4, 20) {
		load := benchmarks.Load{Clients: 16, Outstanding: 64, Payload: 16, Rate: 5000, Seed: seed, For: 240 * time.Millisecond, Fault: "killed-primary"}
		r := play(t, virtual.Config{Seed: seed}, load)
		require.Equal(t, []int{0}, r.Fault.Replicas)
		require.Equal(t, r.Submitted, r.Acknowledged)
	}
}

// A replica that has not caught up at the end of a run is reported as behind, and the run is still safe.
func TestBehindIsNotUnsafe(t *testing.T) {
	cfg := virtual.Config{Slow: 1, Cores: 1, Costs: &virtual.Costs{Block: 10 * time.Second}}
	r, err := virtual.Run(t.Context(), cfg, benchmarks.Load{Clients: 1, Outstanding: 1, For: time.Second, Drain: time.Minute})
	require.NoError(t, err)
	require.Positive(t, r.Acknowledged)
	require.Empty(t, r.Unsafe)
	require.Contains(t, r.Behind, "replicas [3]")
}

// Link and disk failures are simulated. Proposals do not wait for the primary's disk, so a stalled disk causes no view
// change. Unsupported faults return an error.
func TestLinksFail(t *testing.T) {
	longtest.Slow(t)
	load := benchmarks.Load{Clients: 16, Outstanding: 64, Payload: 256, Rate: 250, Warm: 200 * time.Millisecond, For: 2700 * time.Millisecond}
	for fault, views := range map[string]uint64{"partition": 1, "one-way-cut": 1, "stalled-disk": 0, "loss": 0} {
		load.Fault = fault
		r := play(t, virtual.Config{}, load)
		require.Equal(t, r.Submitted, r.Acknowledged, fault)
		require.Equal(t, views, r.Fault.Views, fault)
	}
	load.Fault = "censoring-primary"
	_, err := virtual.Run(t.Context(), virtual.Config{}, load)
	require.ErrorIs(t, err, errors.ErrUnsupported)
	require.ErrorIs(t, err, benchmarks.ErrLoad, "it is refused before the load")
}

// Only a primary whose link is saturated disperses blocks, so only then can pieces be false.
func TestFalsePiecesNeedDispersal(t *testing.T) {
	longtest.Slow(t)
	for _, fault := range []string{"lying-relays", "invalid-pieces"} {
		load := benchmarks.Load{Clients: 8, Outstanding: 16, Payload: 16 << 10, For: 3 * time.Second, Fault: fault}
		cfg := virtual.Config{Bandwidth: 5e6}
		require.NotNil(t, play(t, cfg, load).Fault)

		cfg.NoDispersal = true
		r, err := virtual.Run(t.Context(), cfg, load)
		require.ErrorContains(t, err, "no block was dispersed")
		require.Nil(t, r)
	}
}

// When the view rotation reaches a permanently silent replica again, the primary before it has just failed too. The
// silent replica is skipped at once (spec V9), so this costs no second timeout.
func TestTurnAgain(t *testing.T) {
	longtest.Only(t)
	r := play(t, virtual.Config{Replicas: 7}, benchmarks.Load{
		Clients: 8, Outstanding: 64, Payload: 256, Rate: 400, Warm: 300 * time.Millisecond, For: 30 * time.Second, Fault: "turn-again",
	})
	require.Equal(t, r.Submitted, r.Acknowledged)
	require.Equal(t, []int{0, 1, 2, 3, 4, 5, 6}, r.Fault.Replicas)
	require.Equal(t, uint64(8), r.Fault.Views, "seven primaries failed, one of them twice")
	require.Greater(t, r.Fault.Gap, 500*time.Millisecond)
	require.Less(t, r.Fault.Gap, time.Second)
	require.Greater(t, r.Fault.Between, 0.9*r.Fault.Before)
}

func TestManyReplicas(t *testing.T) {
	longtest.Slow(t)
	r := play(t, virtual.Config{Replicas: 31, Signed: true}, benchmarks.Load{Clients: 2, Outstanding: 8, Payload: 16, For: 50 * time.Millisecond})
	require.Positive(t, r.Done)
}

func TestErrors(t *testing.T) {
	load := benchmarks.Load{Clients: 1, Outstanding: 1, For: time.Second}
	for _, cfg := range []virtual.Config{{Replicas: 3}, {Replicas: 101}, {Link: "udp"}, {Log: "tape"}, {Cores: -1}, {Delay: -1}, {Interval: -1}, {Interval: 1025}, {Slow: 5}} {
		_, err := virtual.Run(t.Context(), cfg, load)
		require.ErrorIs(t, err, virtual.ErrConfig, "%+v", cfg)
	}
	_, err := virtual.Run(t.Context(), virtual.Config{Regions: regions.Config{Map: "1s"}}, load)
	require.ErrorIs(t, err, regions.ErrConfig)
	_, err = virtual.Run(t.Context(), virtual.Config{Regions: regions.Config{Bandwidth: 10}}, load)
	require.ErrorIs(t, err, virtual.ErrConfig)
	_, err = virtual.Run(t.Context(), virtual.Config{}, benchmarks.Load{})
	require.ErrorIs(t, err, benchmarks.ErrLoad)
	load.Fault = "two-primaries"
	_, err = virtual.Run(t.Context(), virtual.Config{}, load)
	require.ErrorIs(t, err, benchmarks.ErrLoad, "n=4 tolerates one")
}

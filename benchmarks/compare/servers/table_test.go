package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// oneSecond returns the result of a second in which three servers were busy all the time.
func oneSecond(system string, done int64, latency time.Duration) *measurement {
	r := &benchmarks.Result{
		System: system, Done: done, PerSec: float64(done), Latency: benchmarks.Latency{P50: latency},
		Cost: benchmarks.Cost{BusiestCPU: time.Second, System: benchmarks.Counters{CPU: 3 * time.Second}},
	}
	return &measurement{r, milestones{leaders: 1, snapshots: 2}}
}

func words(t *table) string {
	var out strings.Builder
	t.write(&out)
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestRatiosUseTheBestOfEtcd(t *testing.T) {
	var all table
	for _, done := range []int64{9000, 1000, 4000} {
		all.add("16x1", ourName, oneSecond(ourName, done, 3*time.Millisecond))
	}
	all.add("16x1", etcdName, oneSecond("etcd", 1000, time.Millisecond))
	all.add("16x1", etcdName, oneSecond("etcd-spread", 2000, 2*time.Millisecond))
	all.add("1x1", ourName, oneSecond(ourName, 1000, time.Millisecond))

	text := words(&all)

	require.Contains(t, text, "16x1 twothirds 3 4000 (1000 to 9000) 3.00 (3.00 to 3.00) 0.00 250.0 750.0 0.0 3 6")
	require.Contains(t, text, "16x1 twothirds 2.00 3.00 0.50 0.50")
	require.Contains(t, text, "1x1 twothirds - - - -")
	require.NotContains(t, text, "warning")
}

func TestDoubtfulFiguresGetWarnings(t *testing.T) {
	r := oneSecond(etcdName, 1500, time.Second)
	r.Load = benchmarks.Load{Clients: 1, Outstanding: 1000}
	r.Submitted = 2003
	r.Acknowledged = 2000
	var all table
	all.add("1x1000", etcdName, r)

	text := words(&all)

	require.Contains(t, text, "3 operations failed")
	require.Contains(t, text, "too short")
}

func TestTurnsWithoutPeriodicWorkGetAWarning(t *testing.T) {
	var all table
	for _, passed := range []milestones{{leaders: 1}, {snapshots: 1}, {leaders: 1, snapshots: 1}} {
		writes := oneSecond(ourName, 1000, time.Millisecond)
		writes.milestones = passed
		all.add("16x1", ourName, writes)
	}
	reads := oneSecond(ourName, 1000, time.Millisecond)
	reads.milestones = milestones{}
	reads.Load.Reads = 1
	all.add("16x1/reads", ourName, reads)

	text := words(&all)

	require.Contains(t, text, "16x1, twothirds: 2 of 3 turns lacked a snapshot or a hand-over")
	require.Equal(t, 1, strings.Count(text, "warning"))
}

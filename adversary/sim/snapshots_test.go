package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// Replicas compact their logs, and lagging replicas download snapshots from peers, some of which are Byzantine (spec
// C3, C5, C7, R7).
func TestStatesMove(t *testing.T) {
	longtest.Slow(t)
	search(t, including("states"), "state certified", "log cut", "state of others installed")
}

// A replica that downloads a snapshot, and one that serves it, crash after each write: view and checkpoint records,
// snapshots, certificates, downloaded chunks and log compactions (spec R1, R7).
func TestCrashAtEachWriteOfAState(t *testing.T) {
	longtest.Slow(t)
	sc := sim.Scenario{
		Seed: 2, Keep: 4, Interval: 2, Window: 2, Until: 80, Burst: true, Heal: 1500 * clock.Millisecond, Limit: 120 * clock.Second,
		Crashes: []sim.Crash{{Replica: 2, At: 50 * clock.Millisecond, Down: 1400 * clock.Millisecond}},
	}
	calm := sim.Play(sc)
	require.Positive(t, calm.Marks["state of others installed"])
	for _, who := range []int{2, 0} {
		stride, reached := 1, 0
		if testing.Short() {
			stride = 8
		}
		stride = longtest.Pick(16, stride)
		for step := 1; ; step += stride {
			world := sc
			world.Crashes = append(sc.Crashes[:1:1], sim.Crash{Replica: who, Step: step, Down: 50 * clock.Millisecond})
			r := sim.Play(world)
			require.Nil(t, r.Failure, "replica %d, step %d", who, step)
			if r.Hash == calm.Hash {
				break // it has no such step
			}
			reached++
		}
		t.Logf("replica %d: %d crashes", who, reached)
		require.Greater(t, reached*stride, 4)
	}
}

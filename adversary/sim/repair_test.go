package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// compacting returns a scenario whose replicas have compacted their logs and are idle after two seconds.
func compacting() sim.Scenario {
	return sim.Scenario{Keep: 4, Interval: 2, Window: 2, Until: 80, Burst: true, Heal: 3 * clock.Second, Limit: 120 * clock.Second}
}

// Spec C8: a replica of an idle cluster loses its snapshots. It saves a local one, and the primary proposes filler
// blocks until a replacement is certified.
func TestIdleClusterReplacesSnapshots(t *testing.T) {
	longtest.Slow(t)
	for replica := range 2 {
		sc := compacting()
		sc.Disks = []sim.Disk{{Replica: replica, Fault: sim.GoneStates, From: 2 * clock.Second}}

		r := sim.Play(sc)

		require.Nil(t, r.Failure)
		for _, mark := range []string{"local snapshot saved", "filler block executed", "lost snapshot replaced"} {
			require.Positive(t, r.Marks[mark], mark)
		}
		require.Zero(t, r.Views)
	}
}

// Spec C8, R7: all replicas lose their snapshots while no message arrives, and are then stopped gracefully. Each starts
// from its local snapshot, and they get a new one certified.
func TestAllRestartFromLocalSnapshots(t *testing.T) {
	longtest.Slow(t)
	for seed := range longtest.Pick[uint64](1, 8) {
		sc := compacting()
		sc.Seed, sc.Beyond, sc.Until = seed, true, 200
		sc.Rules = []sim.Rule{{Do: sim.Drop, Begin: 1900 * clock.Millisecond}}
		for replica := range 4 {
			sc.Disks = append(sc.Disks, sim.Disk{Replica: replica, Fault: sim.GoneStates, From: 2 * clock.Second})
			sc.Crashes = append(sc.Crashes, sim.Crash{Replica: replica, At: 2500 * clock.Millisecond, Down: 10 * clock.Millisecond, Orderly: true})
		}

		r := sim.Play(sc)

		require.Nil(t, r.Failure)
		require.Nil(t, r.Broken)
		again := r.Marks["durable application resumed"] // such a start removes an unconfirmed snapshot, and saves another
		require.GreaterOrEqual(t, r.Marks["local snapshot saved"], uint64(4))
		require.LessOrEqual(t, r.Marks["local snapshot saved"], 4+again)
		require.Zero(t, r.Marks["started below its stable checkpoint"])
		require.Positive(t, r.Marks["filler block executed"])
	}
}

// Spec R2: replicas lose ranges of blocks and keep their hard state, among crashes and lost messages.
func TestLostBlocksAreFetchedAgain(t *testing.T) {
	longtest.Slow(t)
	marks := longtest.Pick(nil, []string{"view left without the blocks of the own certificate", "started below its stable checkpoint"})
	search(t, sim.Options{Only: []string{"lost-blocks", "crash", "loss"}}, marks...)
}

// upgradedFirst returns a scenario in which replica 3 is offline while the others compact their logs. It comes back
// with the fixed application while they still offer snapshots of the earlier generation.
func upgradedFirst() sim.Scenario {
	sc := compacting()
	sc.Seed++ // with this one, the others compact their logs before replica 3 returns
	sc.Heal = 6 * clock.Second
	sc.Mistakes = []sim.Mistake{{Replicas: []int{0}, Block: 70}, {Replicas: []int{3}, Block: 70}}
	sc.Crashes = []sim.Crash{{Replica: 3, At: 50 * clock.Millisecond, Down: 2 * clock.Second}, {Replica: 3, Mend: true}}
	return sc
}

// Spec C6: a lagging replica does not fetch a snapshot of an earlier generation.
func TestEarlierGenerationIsNotFetched(t *testing.T) {
	longtest.Slow(t)
	refused := 0
	for seed := range uint64(4) { // the seed decides how often replicas take snapshots, and so whether they compact in time
		sc := upgradedFirst()
		sc.Seed += seed

		r := sim.Play(sc)

		require.Nil(t, r.Failure, seed)
		if r.Marks["snapshot of an earlier generation not fetched"] > 0 {
			refused++
			require.Positive(t, r.Marks["state of others installed"], seed)
		}
	}
	require.Positive(t, refused)
}

// Spec C3: replicas whose disks differ in speed make snapshots of the same blocks, so each of them compacts its log. A
// replica that has compacted its log saves a local snapshot when it loses the others.
func TestSlowDisksCompactToo(t *testing.T) {
	longtest.Slow(t)
	for seed := range longtest.Pick[uint64](1, 12) {
		sc := compacting()
		sc.Seed, sc.Beyond, sc.Until = seed, true, 300
		for replica := range 4 {
			sc.Disks = append(sc.Disks, sim.Disk{Replica: replica, Fault: sim.GoneStates, From: 5 * clock.Second})
		}

		r := sim.Play(sc)

		require.Nil(t, r.Failure)
		require.EqualValues(t, 4, r.Marks["local snapshot saved"], "seed %d", seed)
	}
}

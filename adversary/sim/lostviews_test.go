package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Correct primaries may lose f+1 views more than the timeout can double. Views of faulty primaries do not count, and
// neither do views that end while a correct replica is down.
func TestLossesAreCounted(t *testing.T) {
	w := still()
	o, h := w.oracle, w.hosts[1]
	require.Equal(t, 8, o.lostViews.allowed)
	leave := func(v message.View) bool {
		o.onViewLeft(h, v, v+1)
		return w.failure != nil
	}
	require.False(t, leave(0), "too early")
	require.Empty(t, o.epochs[0].lostViews)
	w.now = w.now.Add(w.sc.Heal + settleTime)
	require.False(t, leave(3), "the liar's")
	require.Empty(t, o.epochs[0].lostViews)
	w.hosts[2].core = nil
	require.False(t, leave(0), "one is down")
	require.Empty(t, o.epochs[0].lostViews)
	w.hosts[2].core = h.core
	for _, v := range []message.View{0, 1, 2, 4, 5, 6, 8, 9} {
		require.False(t, leave(v))
		require.False(t, leave(v), "a second replica leaves it")
	}
	require.True(t, leave(10))
	require.Equal(t, "I13", w.failure.Oracle)
}

// Only a Byzantine source excuses a primary that waits for a snapshot (spec C7).
func TestLatecomerLosesItsViews(t *testing.T) {
	w := still()
	w.sc.Keep = 1
	w.now = w.now.Add(w.sc.Heal + settleTime)
	w.hosts[0].app.seq = 8
	w.hosts[0].states.holds.First = 2
	lost := w.oracle.epochs[0].lostViews

	w.oracle.onViewLeft(w.hosts[1], 2, 3)
	require.Empty(t, lost)

	w.sc.Byzantine = nil
	w.oracle.onViewLeft(w.hosts[1], 2, 3)
	require.Len(t, lost, 1)
}

// An epoch is stuck only while it needs a voter that cannot reach its root without a snapshot (spec G9).
func TestStuckEpoch(t *testing.T) {
	w := still()
	w.sc.Keep = 1
	e := w.oracle.epochs[0]
	e.root.Seq = 8
	for _, r := range []int{0, 1, 3} {
		w.hosts[r].app.seq = 8
	}
	require.False(t, w.stuck(e), "replica 2 can pull the blocks")

	w.hosts[0].states.holds.First = 2
	require.True(t, w.stuck(e))

	w.hosts[3].faulty = false
	require.False(t, w.stuck(e), "the others are a quorum")

	w.hosts[3].faulty = true
	e.root.Seq = 0
	require.False(t, w.stuck(e), "replica 2 has reached the root")
}

// Lightly loaded runs without faults lose no view.
func TestCalmWorldsLoseNothing(t *testing.T) {
	longtest.Slow(t)
	for seed := range uint64(20) {
		sc := Scenario{
			Seed: seed, Replicas: 4 + int(seed%4), Decisions: 12, Clients: 2, Ahead: 1 + int(seed%3), OpsBlock: 1, Interval: 1 + int(seed%8), Burst: seed%2 == 0,
			Links: Links{DelayMin: clock.Millisecond / 5, DelayMax: 2 * clock.Millisecond}, SyncMax: 2 * clock.Millisecond, ExecMax: clock.Millisecond,
		}
		full := sc.withDefaults()
		require.True(t, full.calm())
		require.Zero(t, newLostViews(&full).allowed)
		r := Play(sc)
		require.Nil(t, r.Failure)
		require.Zero(t, r.Views)
	}
}

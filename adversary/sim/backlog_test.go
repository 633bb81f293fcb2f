package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// claimedLagMatters reports whether a run changes if one backup claims to be behind.
func claimedLagMatters(t *testing.T) bool {
	trace := func(behaviour string) uint64 {
		r := sim.Play(sim.Scenario{Byzantine: []sim.Liar{{Replica: 2, Behaviour: behaviour}}})
		require.Nil(t, r.Failure)
		return r.Hash
	}
	return trace("false-behind") != trace("only(commit,false-behind)")
}

// One backup cannot make the primary wait (spec B5).
func TestFalseLag(t *testing.T) {
	require.False(t, claimedLagMatters(t))
}

// backlogMost is the limit of B5 before any measurement, in blocks of one full bundle, plus the twelve blocks that a
// faulty member may add.
const backlogMost = 2048/256 + 12

// floodOverdue has a backup report full bundles as overdue, much faster than they are executed. It also returns the
// largest number of blocks that the primary has proposed and not executed.
func floodOverdue() (r *sim.Result, backlog int) {
	sc := sim.Scenario{
		Interval: 64, Window: 32, ExecMax: 60 * clock.Millisecond, Load: 2 * clock.Second, Limit: 4 * clock.Second,
		Byzantine: []sim.Liar{{Replica: 2, Behaviour: "false-behind"}},
		Floods:    []sim.Flood{{Kind: sim.FloodCostly, Keys: 2, Every: 10 * clock.Millisecond, To: 2 * clock.Second, Forwarded: true, Overdue: true}},
	}
	r = sim.Play(sc, sim.WithObserver(func(w *sim.World, _ int) {
		s := w.Status(0)
		backlog = max(backlog, int(s.Tip.Seq)-int(s.Applied))
	}))
	return r, backlog
}

// Overdue requests neither build a backlog nor depose the primary (spec B5).
func TestOverdueFloodBuildsNoBacklog(t *testing.T) {
	longtest.Slow(t)
	r, backlog := floodOverdue()
	t.Log("largest backlog:", backlog)
	require.Nil(t, r.Failure)
	require.Zero(t, r.Views)
	require.LessOrEqual(t, backlog, backlogMost)
}

// fillWindow has a primary propose 32 blocks of 4,096 operations at once. It also returns the largest number of blocks
// that a backup has accepted and not executed.
func fillWindow() (r *sim.Result, backlog int) {
	sc := sim.Scenario{
		Interval: 64, Window: 32, ExecMax: 60 * clock.Millisecond, Load: clock.Second, Limit: 4 * clock.Second,
		Byzantine: []sim.Liar{{Replica: 0, Behaviour: "fill-window"}},
	}
	r = sim.Play(sc, sim.WithObserver(func(w *sim.World, _ int) {
		s := w.Status(1)
		if s.Tip.Seq <= 32 {
			backlog = max(backlog, int(s.Tip.Seq)-int(s.Applied))
		}
	}))
	return r, backlog
}

// bulkBlocksMost of those blocks exceed the backups' limit in the simulator.
const bulkBlocksMost = 4

// A faulty primary cannot have more operations decided than the backups' limit allows (spec B5).
func TestFaultyPrimaryBuildsNoBacklog(t *testing.T) {
	r, backlog := fillWindow()
	require.Nil(t, r.Failure)
	require.LessOrEqual(t, backlog, bulkBlocksMost)
}

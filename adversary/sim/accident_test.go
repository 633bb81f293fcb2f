package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// A disruption of 3 s has almost no lasting effect on timeouts. One second later, a crashed primary is replaced as fast
// as usual, or within twice that time if the disruption itself caused a view change (spec T2, T3).
func TestAccidentsAreForgotten(t *testing.T) {
	longtest.Only(t)
	const from, to = 2 * clock.Second, 5 * clock.Second
	all := []int{0, 1, 2, 3}
	pause := func(sc *sim.Scenario, who ...int) {
		for _, i := range who { // they do not all come back at the same instant
			sc.Pauses = append(sc.Pauses, sim.Pause{Replica: i, From: from, To: to + clock.Duration(i)*30*ms})
		}
	}
	stall := func(sc *sim.Scenario, who ...int) {
		for _, i := range who {
			sc.Disks = append(sc.Disks, sim.Disk{Replica: i, Fault: sim.Slow, From: from, To: from + 100*ms, By: to - from}) // at most, so that it is over before the kill
		}
	}
	cut := func(sc *sim.Scenario, clog bool, who ...int) {
		for _, i := range who {
			sc.Cuts = append(sc.Cuts, sim.Cut{Side: []int{i}, Others: all, From: from, To: to, Clog: clog})
		}
	}
	normal := silence(t, 6*clock.Second, func(*sim.Scenario) {})
	require.Less(t, normal, 300*ms)
	for name, accident := range map[string]func(sc *sim.Scenario){
		"a backup pauses":            func(sc *sim.Scenario) { pause(sc, 1) },
		"the primary pauses":         func(sc *sim.Scenario) { pause(sc, 0) },
		"two pause":                  func(sc *sim.Scenario) { pause(sc, 1, 2) },
		"all pause":                  func(sc *sim.Scenario) { pause(sc, all...) },
		"two disks":                  func(sc *sim.Scenario) { stall(sc, 1, 2) },
		"all disks":                  func(sc *sim.Scenario) { stall(sc, all...) },
		"all links lose everything":  func(sc *sim.Scenario) { cut(sc, false, 0, 1, 2) },
		"all links hold everything":  func(sc *sim.Scenario) { cut(sc, true, 0, 1, 2) },
		"some links hold everything": func(sc *sim.Scenario) { cut(sc, true, 1, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			require.Less(t, silence(t, to+clock.Second, accident), 2*normal+50*ms)
		})
	}
}

// silence returns how long nothing is decided after the primary is killed.
func silence(t *testing.T, kill clock.Duration, accident func(*sim.Scenario)) (longest clock.Duration) {
	t.Helper()
	sc := sim.Scenario{Wide: true, Heal: 9 * clock.Second, Load: ms, Decisions: 50, Interval: 64, Window: 32, TurnMax: ms / 2, SyncMax: ms}
	accident(&sc)
	view := uint64(0)
	r := sim.Play(sc, sim.WithObserver(func(w *sim.World, i int) {
		if w.Now() > kill-200*ms && w.Now() < kill {
			view = max(view, uint64(w.Status(i).View))
		}
	}))
	require.Nil(t, r.Failure)
	sc.Crashes = []sim.Crash{{Replica: int(view % 4), At: kill, Down: sc.Heal - kill}}
	decided, last := uint64(0), kill
	r = sim.Play(sc, sim.WithObserver(func(w *sim.World, i int) {
		if w.Now() < kill || w.Now() > kill+3*clock.Second {
			return
		}
		if d := uint64(w.Status(i).Decided.Seq); d > decided {
			decided, longest, last = d, max(longest, w.Now()-last), w.Now()
		}
	}))
	require.Nil(t, r.Failure)
	return longest
}

// othersLag reports whether two other replicas of four have blocks that wait for their executors. A primary may then hold
// even an overdue request of a client that is over its share, because too few backups can suspect it (spec T12).
func othersLag(w *sim.World, self int) bool {
	lagging := 0
	for i := range 4 {
		if s := w.Status(i); i != self && s.Decided.Seq >= s.Applied+2 {
			lagging++
		}
	}
	return lagging >= 2
}

// Applications take up to half a second per block, which is longer than a timeout and varies between replicas. That
// must not cause a view change, unless the primary holds the others up: they have executed everything, and its window
// or its backlog is full because it has not (spec T1, B5). A client may complain of the waits, but a short term is no
// deposition (spec T13).
func TestSlowApplicationsDeposeNobody(t *testing.T) {
	longtest.Slow(t)
	const interval = 8
	const backlog = 8 // unexecuted blocks at which even overdue requests wait
	for seed := uint64(17); seed < longtest.Pick[uint64](18, 23); seed++ {
		for _, clients := range []int{2, 20} {
			sc := sim.Scenario{
				Seed: seed, Interval: interval, ExecMax: 500 * ms, Clients: clients, Wide: clients == 2, OpsBlock: 4, Burst: true, Decisions: 60,
				Limit: 400 * clock.Second, Reopen: int(seed%3) * 3,
			}
			suspects, full := make([]uint64, 4), make([]clock.Duration, 4) // when its window or backlog was last full
			var suspected [4]bool
			afterComplaint := 0
			r := sim.Play(sc, sim.WithObserver(func(w *sim.World, i int) {
				s := w.Status(i)
				if s.Decided.Seq >= s.Stable.Seq+2*interval || s.Decided.Seq >= s.Applied+backlog || s.Stats.Held > 0 && othersLag(w, i) {
					full[i] = w.Now()
				}
				stands := suspected[i] && w.MayNeglect(i) // a decision does not end a suspicion of neglect (spec T11)
				suspected[i] = s.Suspected
				if s.Stats.Suspects == suspects[i] {
					return
				}
				suspects[i] = s.Stats.Suspects
				if n := w.ShortTermSuspicions(); n > afterComplaint {
					afterComplaint = n
					return
				}
				require.True(t, stands || s.Decided.Seq == s.Applied, "seed %d, %d clients: replica %d has work, and suspects", seed, clients, i)
				require.LessOrEqual(t, w.Now()-full[s.View%4], s.Timeout, "seed %d, %d clients: the primary had room", seed, clients)
			}))
			require.Nil(t, r.Failure)
			unplanned := int(r.Views) - int(r.Marks["primary handed over after its term"])
			require.LessOrEqual(t, unplanned, 1, "seed %d, %d clients", seed, clients)
		}
	}
}

package recovery_test

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// positions is the highest block in a log. Snapshots and applications lie up to one block higher, so the start of the
// log, its stable checkpoint, its end, two snapshots and the application take every order, ties included. The quick
// mode has too few positions for all of them to differ at once.
var positions = longtest.Pick[message.Seq](2, 4)

// logs yields every stable checkpoint, last decided block and set of missing blocks.
func logs(yield func(recovery.Disk) bool) {
	for decided := range positions + 1 {
		for stable := range decided + 1 {
			for missing := range 1 << decided {
				d := recovery.Disk{Interval: 1, Stable: stable, Decided: decided}
				for seq := message.Seq(1); seq <= decided; seq++ {
					n := len(d.Gaps)
					switch {
					case missing>>(seq-1)&1 == 0:
					case n > 0 && d.Gaps[n-1].Last == seq-1:
						d.Gaps[n-1].Last = seq
					default:
						d.Gaps = append(d.Gaps, recovery.Range{First: seq, Last: seq})
					}
				}
				if !yield(d) {
					return
				}
			}
		}
	}
}

// kinds has each kind of snapshot that the plan tells apart, on a disk of generation 1.
var kinds = []recovery.Snapshot{
	{Again: 1, Certified: true},
	{Again: 1, Confirmed: true},
	{Again: 1},
	{Again: 0, Certified: true},
	{Again: 0},
	{Again: 0, Confirmed: true}, // release 0.2 did not record the generation
	{Again: 1, Certified: true, Condition: recovery.Damaged},
	{Again: 1, Condition: recovery.Wrong},
	{Again: 1, Certified: true, Condition: recovery.Unfaithful},
	{Again: 0, Condition: recovery.Unfaithful},
	{Again: 0, InLog: true},
}

// snapshotSets yields every set of at most two snapshots, up to one block beyond the log.
func snapshotSets(yield func([]recovery.Snapshot) bool) {
	var all []recovery.Snapshot
	for seq := message.Seq(1); seq <= positions+1; seq++ {
		for _, s := range kinds {
			s.Seq = seq
			all = append(all, s)
		}
	}
	more := yield(nil)
	for i, a := range all {
		more = more && yield([]recovery.Snapshot{a})
		for _, b := range all[i+1:] {
			more = more && (a.Seq == b.Seq || yield([]recovery.Snapshot{a, b}))
		}
	}
}

// apps yields every kind and position of an application, and of its session table.
func apps(yield func(recovery.App) bool) {
	for _, restores := range []bool{false, true} {
		more := yield(recovery.App{Restores: restores})
		for applied := message.Seq(1); applied <= positions+1; applied++ {
			more = more && yield(recovery.App{Restores: restores, Applied: applied})
			for table := range applied + 1 {
				more = more && yield(recovery.App{Restores: restores, Applied: applied, Tables: []message.Seq{table}})
			}
		}
		if !more {
			return
		}
	}
}

func disks() iter.Seq[recovery.Disk] {
	return func(yield func(recovery.Disk) bool) {
		for d := range logs {
			for d.Snapshots = range snapshotSets {
				for d.App = range apps {
					for _, g := range [][2]uint64{{1, 0}, {0, 0}, {0, 2}, {1, 2}} {
						d.Again, d.LoggedAgain, d.Accept = 1, g[0], message.Seq(g[1])
						if !yield(d) {
							return
						}
					}
				}
			}
		}
	}
}

// holds reports whether the log has the blocks above from up to to. Unlike the plan it looks at each block.
func holds(d *recovery.Disk, from, to message.Seq) bool {
	for seq := from + 1; seq <= to; seq++ {
		if seq > d.Decided || slices.ContainsFunc(d.Gaps, func(g recovery.Range) bool { return g.First <= seq && seq <= g.Last }) {
			return false
		}
	}
	return true
}

func outdated(s recovery.Snapshot) bool { return s.Again == 0 && !s.Confirmed }

// restorable reports whether the application can start with a snapshot that the operator has not accepted.
func restorable(d *recovery.Disk, s recovery.Snapshot) bool {
	return d.App.Restores && s.Condition == recovery.Whole && (s.Certified || !outdated(s))
}

// acceptable reports whether the application can start with a snapshot that the operator has accepted.
func acceptable(d *recovery.Disk, s recovery.Snapshot) bool {
	return d.App.Restores && (s.Condition == recovery.Whole || s.Condition == recovery.Unfaithful) && !s.InLog
}

// reachesStable reports whether some state on the disk for which ok holds leads to the stable checkpoint. ok gets nil
// for the states that are not snapshots.
func reachesStable(d *recovery.Disk, ok func(*recovery.Snapshot) bool) bool {
	a := d.App
	own := a.Applied == 0 && holds(d, 0, d.Stable) || len(a.Tables) > 0 && holds(d, a.Tables[0], max(a.Applied, d.Stable))
	return own && ok(nil) || slices.ContainsFunc(d.Snapshots, func(s recovery.Snapshot) bool {
		return restorable(d, s) && holds(d, s.Seq, d.Stable) && ok(&s)
	})
}

func anyState(*recovery.Snapshot) bool { return true }

// properties are what every plan that starts must satisfy.
var properties = map[string]func(d *recovery.Disk, p *recovery.StartPlan) bool{
	"no block is skipped": func(d *recovery.Disk, p *recovery.StartPlan) bool {
		return p.Table <= p.Base && holds(d, p.Table, max(p.Base, p.Low))
	},
	"the state exists": func(d *recovery.Disk, p *recovery.StartPlan) bool {
		switch p.Source {
		case recovery.Genesis:
			return d.App.Applied == 0 && p.Base == 0
		case recovery.Resume:
			return p.Base == d.App.Applied && slices.Contains(d.App.Tables, p.Table) && d.LoggedAgain == d.Again
		}
		s := p.Snapshot
		return slices.Contains(d.Snapshots, s) && p.Base == s.Seq && p.Table == s.Seq && (restorable(d, s) || p.Accept && acceptable(d, s))
	},
	"the log has the executed blocks in the window": func(d *recovery.Disk, p *recovery.StartPlan) bool {
		return holds(d, p.Low, p.Base)
	},
	"it falls back only if nothing leads to the stable checkpoint": func(d *recovery.Disk, p *recovery.StartPlan) bool {
		return p.Low >= d.Stable || p.Accept || !reachesStable(d, anyState)
	},
	"what is missing is named": func(d *recovery.Disk, p *recovery.StartPlan) bool {
		if p.Low >= d.Stable {
			return p.Missing == recovery.Range{}
		}
		return p.Missing.First == p.Low+1 && !holds(d, p.Low, p.Low+1)
	},
	"a downloaded snapshot moves the window": func(d *recovery.Disk, p *recovery.StartPlan) bool {
		return !slices.ContainsFunc(d.Snapshots, func(s recovery.Snapshot) bool {
			return restorable(d, s) && s.Certified && !outdated(s) && s.Seq > p.Low
		})
	},
	"an outdated snapshot is the last resort, and the oldest is used": func(d *recovery.Disk, p *recovery.StartPlan) bool {
		better := func(s *recovery.Snapshot) bool { return s == nil || !outdated(*s) || s.Seq < p.Base }
		return p.Source != recovery.Restore || !outdated(p.Snapshot) || p.Accept || !reachesStable(d, better)
	},
	"an unconfirmed snapshot comes after all that others vouch for": func(d *recovery.Disk, p *recovery.StartPlan) bool {
		trusted := func(s *recovery.Snapshot) bool { return s == nil || !outdated(*s) && (s.Certified || s.Confirmed) }
		return p.Source != recovery.Restore || p.Accept || trusted(&p.Snapshot) || !reachesStable(d, trusted)
	},
	"only the chosen snapshot is accepted, and nothing else begins its generation": func(d *recovery.Disk, p *recovery.StartPlan) bool {
		begun := p.Source == recovery.Resume || slices.ContainsFunc(d.Snapshots, func(s recovery.Snapshot) bool { return !outdated(s) }) || len(d.App.Tables) > 0
		return p.Accept && p.Base == d.Accept && outdated(p.Snapshot) || !p.Accept && (d.Accept == 0 || begun)
	},
	"only whole snapshots of this generation are offered": func(_ *recovery.Disk, p *recovery.StartPlan) bool {
		return !slices.ContainsFunc(p.Keep, func(s recovery.Snapshot) bool {
			return s.Condition != recovery.Whole || s.Again == 0 || !s.Certified && !s.Confirmed && s != p.Snapshot
		})
	},
	"no snapshot is removed that may be needed": func(_ *recovery.Disk, p *recovery.StartPlan) bool {
		return !slices.ContainsFunc(p.Remove, func(s recovery.Snapshot) bool {
			useless := s.Condition == recovery.Damaged || s.Condition == recovery.Wrong || s.InLog
			spare := s.Condition == recovery.Whole && !s.Certified && !s.Confirmed && p.Missing == recovery.Range{}
			return s == p.Snapshot || !useless && !spare
		})
	},
}

// justified reports whether the disk gives a reason for the plan's refusal.
func justified(d *recovery.Disk, p *recovery.StartPlan) bool {
	switch p.Refusal {
	case recovery.Ahead:
		return d.App.Applied > d.Decided
	case recovery.Outdated:
		return d.App.Applied > 0 && d.Again > d.LoggedAgain
	case recovery.Unresumable:
		return d.App.Applied > 0 && !reachesStable(d, anyState)
	case recovery.Unrestorable:
		return p.Snapshot.Condition == recovery.Unfaithful && p.Snapshot.Certified && (p.Snapshot.Seq > d.Stable || !reachesStable(d, anyState))
	}
	return d.Accept != 0 && !slices.ContainsFunc(d.Snapshots, func(s recovery.Snapshot) bool { return (s.Seq == d.Accept || !outdated(s)) && acceptable(d, s) })
}

// Every order of the positions on a disk leads to a plan that keeps the properties above (spec R7, C6, X7).
func TestEveryDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("it has one goroutine and millions of cases")
	}
	type outcome struct {
		refusal recovery.Refusal
		source  recovery.Source
	}
	seen, names := map[outcome]bool{}, slices.Sorted(maps.Keys(properties))
	var checks []func(*recovery.Disk, *recovery.StartPlan) bool
	for _, name := range names {
		checks = append(checks, properties[name])
	}
	for d := range disks() {
		p := recovery.Decide(d)
		seen[outcome{p.Refusal, p.Source}] = true
		if p.Refusal != 0 {
			if !justified(&d, &p) {
				t.Fatalf("a refusal without a reason:\n%+v\n%+v", d, p)
			}
			continue
		}
		for i, check := range checks {
			if !check(&d, &p) {
				t.Fatalf("violated: %s\n%+v\n%+v", names[i], d, p)
			}
		}
	}
	require.Len(t, seen, 5+3, "all refusals and all sources")
}

// Typical disks, on which no two positions coincide, get the expected plans (spec R7).
func TestTypicalDisks(t *testing.T) {
	older := recovery.Snapshot{Seq: 32, Certified: true}
	newer := recovery.Snapshot{Seq: 64, Certified: true}
	local := recovery.Snapshot{Seq: 99}
	with := func(s recovery.Snapshot, c recovery.Condition) recovery.Snapshot { s.Condition = c; return s }
	for name, c := range map[string]struct {
		change func(*recovery.Disk)
		want   string
	}{
		"nothing is wrong":               {func(*recovery.Disk) {}, "restore 64, low 96"},
		"the newer snapshot is damaged":  {func(d *recovery.Disk) { d.Snapshots[1] = with(newer, recovery.Damaged) }, "restore 32, low 96"},
		"the newer one does not restore": {func(d *recovery.Disk) { d.Snapshots[1] = with(newer, recovery.Unfaithful) }, "restore 32, low 96"},
		"the generation has risen":       {func(d *recovery.Disk) { d.Again = 1 }, "restore 32, low 96"},
		"both are lost":                  {func(d *recovery.Disk) { d.Snapshots = nil }, "genesis 0, low 0, missing 1-20"},
		"only a local one is left":       {func(d *recovery.Disk) { d.Snapshots = []recovery.Snapshot{local} }, "restore 99, low 96"},
		"a local one is not needed":      {func(d *recovery.Disk) { d.Snapshots = append(d.Snapshots, local) }, "restore 64, low 96"},
		"one was downloaded":             {func(d *recovery.Disk) { d.Snapshots[1].Seq = 800 }, "restore 800, low 800"},
		"blocks below both are lost":     {func(d *recovery.Disk) { d.Gaps[0].Last = 30 }, "restore 64, low 96"},
		"blocks above both are lost": {
			func(d *recovery.Disk) { d.Gaps = append(d.Gaps, recovery.Range{First: 81, Last: 85}) }, "restore 64, low 80, missing 81-85",
		},
		"only an uncertified one of an earlier generation is left": {
			func(d *recovery.Disk) { d.Snapshots, d.Again = []recovery.Snapshot{local}, 1 }, "genesis 0, low 0, missing 1-20",
		},
		"the accepted one stays in use while no newer one restores": {
			func(d *recovery.Disk) {
				d.Again, d.Accept = 1, 64
				d.Snapshots = append(d.Snapshots, recovery.Snapshot{Seq: 99, Again: 1, Condition: recovery.Unfaithful})
			}, "accept 64, low 96",
		},
		"the log is decided beyond the window of a local one": {
			func(d *recovery.Disk) { d.Snapshots, d.Decided = []recovery.Snapshot{local}, 200 }, "restore 99, low 99",
		},
		"a durable application has flushed late": {
			func(d *recovery.Disk) { d.App.Applied, d.App.Tables = 50, []message.Seq{48} }, "resume 50, low 96",
		},
		"a durable application lies below its only table": {
			func(d *recovery.Disk) { d.App.Applied, d.App.Tables = 50, []message.Seq{64} }, "restore 64, low 96",
		},
		"a durable application lies below the log": {
			func(d *recovery.Disk) { d.App.Applied, d.App.Tables = 5, []message.Seq{0} }, "restore 64, low 96",
		},
	} {
		d := recovery.Disk{
			Interval: 16, Stable: 96, Decided: 100, Gaps: []recovery.Range{{First: 1, Last: 20}},
			Snapshots: []recovery.Snapshot{older, newer}, App: recovery.App{Restores: true},
		}
		c.change(&d)
		p := recovery.Decide(d)
		got := fmt.Sprintf("%s %d, low %d", []string{"genesis", "restore", "resume"}[p.Source], p.Base, p.Low)
		if p.Accept {
			got = fmt.Sprintf("accept %d, low %d", p.Base, p.Low)
		}
		if p.Missing.Last > 0 {
			got += fmt.Sprintf(", missing %d-%d", p.Missing.First, p.Missing.Last)
		}
		require.Zero(t, p.Refusal, name)
		require.Equal(t, c.want, got, name)
	}
}

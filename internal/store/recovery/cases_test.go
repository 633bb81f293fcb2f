package recovery_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec R7: these disks each have exactly one right plan, which the general properties of plans do not single out.
func TestParticularDisks(t *testing.T) {
	downloaded := recovery.Snapshot{Seq: 8, Certified: true}
	inLog := recovery.Snapshot{Seq: 4, InLog: true, Certified: true}
	wrong := recovery.Snapshot{Seq: 4, Condition: recovery.Wrong, Certified: true}
	for name, c := range map[string]struct {
		disk recovery.Disk
		want recovery.StartPlan
	}{
		"an application ahead of the log, at a downloaded snapshot": {
			recovery.Disk{App: recovery.App{Restores: true, Applied: 8}, Snapshots: []recovery.Snapshot{downloaded}},
			recovery.StartPlan{Source: recovery.Restore, Base: 8, Table: 8, Low: 8, Snapshot: downloaded, Keep: []recovery.Snapshot{downloaded}},
		},
		"an application ahead of the log, with its session table": {
			recovery.Disk{App: recovery.App{Applied: 8, Tables: []message.Seq{8}}},
			recovery.StartPlan{Source: recovery.Resume, Base: 8, Table: 8, Low: 8},
		},
		"an empty application has nothing to resume": {
			recovery.Disk{App: recovery.App{Tables: []message.Seq{0}}},
			recovery.StartPlan{Source: recovery.Genesis, Low: 4},
		},
		"an application beyond the backup, without a session table": {
			recovery.Disk{Backup: 2, App: recovery.App{Applied: 3}},
			recovery.StartPlan{Refusal: recovery.Unresumable},
		},
		"the first generation accepts no snapshot": {
			recovery.Disk{Accept: 8},
			recovery.StartPlan{Source: recovery.Genesis, Low: 4},
		},
		"an application that has begun the generation needs the accepted snapshot no more": {
			recovery.Disk{Accept: 2, Again: 1, LoggedAgain: 1, App: recovery.App{Applied: 4, Tables: []message.Seq{4}}},
			recovery.StartPlan{Source: recovery.Resume, Base: 4, Table: 4, Low: 4},
		},
		"the backup does not stand in for the accepted snapshot": {
			recovery.Disk{Backup: 2, Accept: 2, Again: 1},
			recovery.StartPlan{Refusal: recovery.NotHere, Snapshot: recovery.Snapshot{Seq: 2}},
		},
		"an unconfirmed snapshot of block 0 is not the empty state": {
			recovery.Disk{Snapshots: []recovery.Snapshot{{}}},
			recovery.StartPlan{Source: recovery.Genesis, Low: 4, Remove: []recovery.Snapshot{{}}},
		},
		"a snapshot in the log": {
			recovery.Disk{App: recovery.App{Restores: true}, Snapshots: []recovery.Snapshot{inLog}},
			recovery.StartPlan{Source: recovery.Restore, Base: 4, Table: 4, Low: 4, Snapshot: inLog, Keep: []recovery.Snapshot{inLog}},
		},
		"a snapshot in the log, of an earlier generation": {
			recovery.Disk{Again: 1, App: recovery.App{Restores: true}, Snapshots: []recovery.Snapshot{inLog}},
			recovery.StartPlan{Source: recovery.Genesis, Low: 4, Remove: []recovery.Snapshot{inLog}},
		},
		"a certified snapshot that a checkpoint contradicts": {
			recovery.Disk{App: recovery.App{Restores: true}, Snapshots: []recovery.Snapshot{wrong}},
			recovery.StartPlan{Source: recovery.Genesis, Low: 4, Remove: []recovery.Snapshot{wrong}},
		},
	} {
		c.disk.Interval, c.disk.Stable, c.disk.Decided = 4, 4, 4

		require.Equal(t, c.want, recovery.Decide(c.disk), name)
	}
}

// Spec C7: a replica claims exactly the blocks that it holds without a gap.
func TestFirstBlockOfEveryLog(t *testing.T) {
	for d := range logs {
		for last := range d.Decided + 2 {
			want := last + 1
			for want > 1 && holds(&d, want-2, last) {
				want--
			}

			require.Equal(t, want, d.First(last), "block %d of %+v", last, d)
		}
	}
}

// Spec C6: the operator is asked to accept only a snapshot that a start could then use.
func TestWhichSnapshotsNeedAccepting(t *testing.T) {
	d := recovery.Disk{Again: 1}

	require.True(t, d.NeedsAccepting(&recovery.Snapshot{}))
	require.False(t, d.NeedsAccepting(&recovery.Snapshot{InLog: true}))
	require.False(t, d.NeedsAccepting(&recovery.Snapshot{Condition: recovery.Damaged}))
}

// The core takes no executed blocks beyond its window of two intervals.
func TestReplayEndsWithinTheWindow(t *testing.T) {
	for decided, want := range map[message.Seq]message.Seq{12: 12, 13: 4} {
		d := recovery.Disk{Interval: 4, Stable: 4, Decided: decided}

		require.Equal(t, want, d.ReplayEnd(&recovery.StartPlan{Low: 4}))
	}
}

func TestRefusedStartReachesNoBlock(t *testing.T) {
	d := recovery.Disk{Interval: 1, Decided: 3}
	require.EqualValues(t, 3, d.Reachable())

	d.App.Applied = 4 // The application is ahead of the log.

	require.Zero(t, d.Reachable())
}

// Spec C6, R7: a new generation refuses an application's state, unless a failed Restore may have left it.
func TestNewGenerationRepeatsAFailedRestore(t *testing.T) {
	for name, c := range map[string]struct {
		applied, backup message.Seq
		condition       recovery.Condition
		want            recovery.Refusal
	}{
		"at the snapshot":                     {applied: 4},
		"at a snapshot that does not restore": {applied: 4, condition: recovery.Unfaithful, want: recovery.Unrestorable},
		"at another block":                    {applied: 3, want: recovery.Outdated},
		"at the backup":                       {applied: 2, backup: 2, want: recovery.Outdated},
	} {
		d := recovery.Disk{
			Interval: 4, Stable: 4, Decided: 4, Gaps: []recovery.Range{{First: 1, Last: 4}}, Backup: c.backup, Again: 1,
			Snapshots: []recovery.Snapshot{{Seq: 4, Certified: true, Condition: c.condition}},
			App:       recovery.App{Restores: true, Applied: c.applied},
		}

		require.Equal(t, c.want, recovery.Decide(d).Refusal, name)
	}
}

// Spec R7: a program that has dropped version 0 needs a snapshot of a later version, even if its log is complete.
func TestStartWithoutTheFirstVersion(t *testing.T) {
	for name, c := range map[string]struct {
		stable    message.Seq
		snapshots []recovery.Snapshot
		missing   recovery.Range
		reachable message.Seq
	}{
		"no checkpoint":       {},
		"a dropped version":   {stable: 4, snapshots: []recovery.Snapshot{{Seq: 4}}, missing: recovery.Range{First: 1, Last: 4}},
		"a supported version": {stable: 4, snapshots: []recovery.Snapshot{{Seq: 4, Version: 1}}, reachable: 5},
	} {
		d := recovery.Disk{Interval: 4, Stable: c.stable, Decided: 5, Snapshots: c.snapshots, App: recovery.App{Restores: true, Oldest: 1}}

		require.Equal(t, c.missing, recovery.Decide(d).Missing, name)
		require.Equal(t, c.reachable, d.Reachable(), name)
	}
}

package boot

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// damage overwrites the beginning of a snapshot's stream, which a survey does not read.
func (d *site) damage(seq message.Seq) {
	f, err := d.Log.OpenWritable(fmt.Sprintf("snapshot-%016x", uint64(seq)))
	require.NoError(d.t, err)
	_, err = f.WriteAt([]byte("damage"), 16)
	require.NoError(d.t, errors.Join(err, f.Sync(), f.Close()))
}

// A start that has a usable snapshot warns of nothing, fetches nothing, and reads no block below that snapshot. Only
// the first one writes a file, to note that the snapshot restores. A contradicted snapshot is removed and not fetched
// again.
func TestPlainStart(t *testing.T) {
	d := newSite(t)
	d.blocks(1, 8)
	d.stable(4, 8)
	d.wrongSnapshot(4)
	d.snapshot(8, recovery.NotTried)
	require.Empty(t, d.startsAt(8, d.volatile()).Snapshots.Lost)
	require.Empty(t, d.warnings.String())
	require.Len(t, d.files(), 1)
	calls := map[string]int{}
	d.fail = func(call string) error { calls[call]++; return nil }

	d.startsAt(8, d.volatile())

	require.Zero(t, d.Store.Refetched())
	require.Zero(t, calls["CreateFile"])
	require.Equal(t, 1, calls["Heads"], "only the blocks above the stable checkpoint are loaded")
}

// A snapshot whose damage shows only when it is read is removed, and the next best one is restored (spec R7).
func TestDamagedSnapshotIsReplaced(t *testing.T) {
	d := newSite(t)
	d.blocks(5, 8)
	d.stable(4, 8)
	d.snapshot(4, recovery.NotTried)
	d.snapshot(8, recovery.NotTried)
	d.damage(8)
	require.Equal(t, recovery.Whole, d.files()[1].Condition)

	from := d.startsAt(8, d.volatile())

	require.Equal(t, []message.Seq{8}, from.Snapshots.Lost)
	require.Len(t, d.files(), 1)
}

func TestSnapshotWithoutASessionTable(t *testing.T) {
	d := newSite(t)
	d.compacted(8)
	w := snapshot.NewWriter(d.dir, *d.snapshot(8, recovery.NotTried))
	_, err := w.Write(make([]byte, 8)) // two empty sections
	require.NoError(t, err)
	m, err := w.Commit()
	require.NoError(t, errors.Join(err, w.Close(), d.dir.WriteNote(m, recovery.NotTried)))

	_, err = d.start(d.volatile())

	require.ErrorContains(t, err, "session table 8")
}

// The core gets the digests of a restored snapshot only if that is a checkpoint which it may have to sign (spec C1).
func TestRestoredCheckpointIsPassedOn(t *testing.T) {
	for seq, passed := range map[message.Seq]bool{8: false, 10: false, 12: true} {
		d := newSite(t)
		d.compacted(8)
		d.blocks(9, 12)
		d.decided(seq)
		d.snapshot(seq, recovery.NotTried)
		var want []core.Executed
		_, e := d.after(seq, d.volatile())
		if passed {
			want = append(want, e)
		}

		from := d.startsAt(seq, d.volatile())

		require.Equal(t, want, from.Core.Passed, "block %d", seq)
	}
}

// A divergence is blamed on the snapshot of the start unless a quorum has confirmed it or, in the first generation, f+1
// replicas have certified it (spec C6, R7).
func TestWhichSnapshotsAreUnconfirmed(t *testing.T) {
	for _, c := range []struct {
		again                        uint64
		confirmed, certified, blamed bool
	}{
		{blamed: true},
		{confirmed: true},
		{certified: true},
		{again: 1, certified: true, blamed: true},
		{again: 1, confirmed: true},
	} {
		d := newSite(t)
		d.again = c.again
		d.blocks(5, 8)
		if c.confirmed {
			d.stable(4)
		}
		d.stable(8)
		if c.certified {
			d.certified(4, recovery.NotTried)
		} else {
			d.snapshot(4, recovery.NotTried)
		}

		err := d.startsAt(8, d.volatile()).Origin.Explain(&core.DivergedError{Seq: 12})

		require.Equal(t, c.blamed, errors.Is(err, ErrUnconfirmedSnapshot), "%+v", c)
	}
}

// A snapshot that the operator has accepted does not count as one that restores faithfully (spec C6).
func TestAcceptedSnapshotStaysUnfaithful(t *testing.T) {
	d := newSite(t)
	d.compacted(8)
	d.certified(8, recovery.NotRestored)
	d.again, d.accept = 1, 8

	_, err := d.start(d.lossy())

	require.NoError(t, err)
	require.Equal(t, recovery.Unfaithful, d.files()[0].Condition)
}

// The starts try all snapshots, newest first, before they give up. From then on each names the newest (spec R7).
func TestNoSnapshotRestores(t *testing.T) {
	d := newSite(t)
	d.compacted(8)
	d.blocks(9, 12)
	d.stable(12)
	d.certified(8, recovery.NotTried)
	d.certified(12, recovery.NotTried)

	_, err := d.start(d.lossy())
	require.ErrorIs(t, err, ErrStartAgain)
	for range 2 {
		_, err = d.start(d.lossy())
		refusal, ok := errors.AsType[*RestoreError](err)
		require.True(t, ok, err)
		require.EqualValues(t, 12, refusal.Seq)
	}
	d.startsAt(12, d.volatile())
}

// The snapshot that kept a replica from starting turns out to be damaged, and an uncertified one does not restore. The
// replica can start without both, so the error must not say that it cannot (spec R7).
func TestBlockingSnapshotIsDamaged(t *testing.T) {
	d := newSite(t)
	d.compacted(8)
	d.snapshot(4, recovery.NotTried)
	d.certified(8, recovery.NotRestored)
	d.damage(8)

	_, err := d.start(d.lossy())

	require.ErrorIs(t, err, ErrStartAgain)
	d.startsAt(0, d.lossy())
}

// A snapshot in the log that does not restore is dropped, and the older one stays. The file of the same block is tried
// again before the replica gives up, because another program may have set it aside (spec R7).
func TestLoggedSnapshotDoesNotRestore(t *testing.T) {
	d := newSite(t)
	d.stable(4, 8)
	d.logged(4)
	d.logged(8)
	d.certified(8, recovery.NotRestored)

	_, err := d.start(d.lossy())

	require.ErrorIs(t, err, ErrStartAgain)
	require.Equal(t, []message.Seq{4}, d.Store.Tables())
	d.startsAt(8, d.volatile())
}

// A snapshot in the log is not handed to the snapshot service, which knows only files.
func TestStartFromALoggedSnapshot(t *testing.T) {
	d := newSite(t)
	d.stable(8)
	d.logged(8)

	from := d.startsAt(8, d.volatile())

	require.Empty(t, from.Snapshots.Kept)
	require.Equal(t, []message.Seq{8}, d.Store.Tables())
}

// A replica whose log lacks block 5 starts after block 4. It goes on offering the blocks that it has, and names the
// snapshot above the gap that an operator could accept (spec R7).
func TestStartBelowAGap(t *testing.T) {
	d := newSite(t)
	d.blocks(1, 4)
	d.blocks(6, 12)
	d.stable(4, 8, 12)
	d.snapshot(4, recovery.NotRestored)
	d.snapshot(8, recovery.NotRestored)
	d.wrongSnapshot(12)
	d.damaged = true

	from := d.startsAt(4, d.volatile())

	require.EqualValues(t, 4, from.Core.State.Low.Seq)
	require.EqualValues(t, 6, d.Store.First())
	require.Contains(t, d.warnings.String(), "accept_snapshot=8")
	require.NotRegexp(t, "accept_snapshot=(4|12)", d.warnings.String())
}

// Blocks that the log has given up but not removed yet are used if the replica needs them (spec R7).
func TestUnclaimedBlocksAreUsed(t *testing.T) {
	d := newSite(t)
	d.blocks(1, 8)
	d.stable(4)
	d.compacted(8)
	d.startsAt(8, d.volatile())
	d.table(4)
	d.startsAt(8, d.durable(6))
}

// The snapshot service learns from which snapshot the state descends, and which have never been restored (spec C3, C5).
func TestWhatIsKnownOfKeptSnapshots(t *testing.T) {
	d := newSite(t)
	d.blocks(1, 8)
	d.stable(4, 8)
	d.certified(4, recovery.NotTried)
	d.certified(8, recovery.NotTried)

	require.Len(t, d.startsAt(8, d.durable(8)).Snapshots.Untested, 2)

	kept := d.startsAt(8, d.volatile()).Snapshots.Kept
	require.Equal(t, []bool{false, true}, []bool{kept[0].Restored, kept[1].Restored})
}

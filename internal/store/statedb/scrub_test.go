package statedb

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// scrubbedBlocks is the last block of the states that the tests scrub. They have two more entries than that.
const scrubbedBlocks = 10

// reopened returns a database whose scrub has passed one entry. If damaged is not empty, that key has a wrong value.
func reopened(t *testing.T, fs vfs.FS, damaged string) *DB {
	d := openAt(t, fs, scrubbedBlocks)
	if damaged != "" {
		require.NoError(t, d.pebble.Set([]byte(damaged), []byte("wrong"), pebble.Sync))
	}
	require.NoError(t, d.Close())
	d = openAt(t, fs, scrubbedBlocks)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	require.True(t, d.Scrubbing())
	return d
}

// finishScrub calls during in each pause of the scrub, and returns the number of pauses.
func finishScrub(t *testing.T, d *DB, during func()) (pauses int) {
	for ; d.Scrubbing(); pauses++ {
		require.Less(t, pauses, 100, "the scrub does not end")
		during()
		synctest.Sleep(scrubPause)
	}
	return pauses
}

func commitEntry(t *testing.T, d *DB, key string, value []byte) {
	_, err := d.Put(key, value)
	require.NoError(t, cmp.Or(err, d.EndBlock(d.Seq()+1, nil, false), d.Sync()))
}

func TestScrubIsPacedAndPinsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := reopened(t, vfs.NewMem(), "")

		pauses := finishScrub(t, d, func() {
			synctest.Wait()
			require.Zero(t, d.pebble.Metrics().Snapshots.Count)
			require.Zero(t, d.pebble.Metrics().TableIters)
		})

		require.Equal(t, scrubbedBlocks+1, pauses)
		require.NoError(t, d.Err())
	})
}

// Writes on either side of the scrub's position neither raise a false alarm nor hide damage.
func TestScrubBesideWrites(t *testing.T) {
	for seed := range longtest.Pick[uint64](10, 60) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			anyKey := func() string { return fmt.Sprint("k", rng.IntN(scrubbedBlocks+3)) }
			damaged := []string{"", anyKey()}[seed%2]
			d := reopened(t, vfs.NewMem(), damaged)
			require.NoError(t, d.Scrub(2*overhead))

			finishScrub(t, d, func() {
				for range 4 {
					commitEntry(t, d, anyKey(), [][]byte{nil, {}, []byte("other")}[rng.IntN(3)])
				}
			})

			if damaged == "" {
				require.NoError(t, d.Err(), seed)
			} else {
				require.ErrorIs(t, d.Err(), ErrDamaged, seed)
			}
		})
	}
}

func TestAppendsDoNotOutrunTheScrub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := reopened(t, vfs.NewMem(), "")
		require.NoError(t, d.Scrub(overhead))

		pauses := finishScrub(t, d, func() {
			for range 3 {
				commitEntry(t, d, fmt.Sprintf("l%04d", d.Seq()), []byte{})
			}
		})

		require.LessOrEqual(t, pauses, scrubbedBlocks+1)
		require.NoError(t, d.Err())
	})
}

func TestInheritKeepsTheReportAndTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, reports := reopened(t, vfs.NewMem(), ""), make(chan error, 1)
		old.OnScrubFailure(func(err error) { reports <- err })
		_, err := old.SetBudget(48 << 20)
		require.NoError(t, err)
		require.NoError(t, old.Close())
		d := reopened(t, vfs.NewMem(), "k5")

		d.Inherit(old)

		require.ErrorIs(t, <-reports, ErrDamaged)
		require.EqualValues(t, 48<<20, d.options.Budget)
	})
}

func TestDamageIsDurableWhenItIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewCrashableMem()
		d := reopened(t, mem, "k5")
		left := make(chan vfs.FS)
		d.OnScrubFailure(func(error) { left <- mem.CrashClone(vfs.CrashCloneCfg{}) })
		files := <-left

		for range 2 {
			_, err := openOn(files)
			require.ErrorIs(t, err, ErrDamaged)
		}
	})
}

func TestScrubEndsWithItsDatabase(t *testing.T) {
	snapshot := snapshotAt(t, 6)
	for name, c := range map[string]struct {
		act   func(*DB) error
		stays bool // the damaged database is in use afterwards
	}{
		"close":             {(*DB).Close, false},
		"restore":           {func(d *DB) error { return d.Restore(bytes.NewReader(snapshot)) }, false},
		"rebuild":           {(*DB).BeginRebuild, false},
		"abandoned rebuild": {func(d *DB) error { return cmp.Or(d.BeginRebuild(), d.SettleRebuild(0)) }, true},
		"invalid snapshot": {func(d *DB) error {
			_ = d.Restore(bytes.NewReader(snapshot[1:]))
			return d.Err()
		}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := reopened(t, vfs.NewMem(), "k5")
			reports := make(chan error, 1)
			d.OnScrubFailure(func(err error) { reports <- err })
			began := time.Now()

			require.NoError(t, c.act(d), name)

			require.Zero(t, time.Since(began), name)
			time.Sleep(time.Minute)
			require.Equal(t, c.stays, len(reports) > 0, name)
		})
	}
}

// A panic of the application also fails the database. The replica must stop with that panic, and not with the advice to
// delete its state. Damage that a compaction has found has nobody else to report it.
func TestScrubReportsAnEarlierFailureOnlyIfItIsDamage(t *testing.T) {
	for cause, want := range map[error]int{errors.New("block 11 was not completed"): 0, ErrDamaged: 1} {
		synctest.Test(t, func(t *testing.T) {
			d := reopened(t, vfs.NewMem(), "")
			reports := make(chan error, 1)
			d.OnScrubFailure(func(err error) { reports <- err })

			require.Error(t, d.Fail(cause))
			time.Sleep(time.Minute)

			require.Len(t, reports, want, cause)
		})
	}
}

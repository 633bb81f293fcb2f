package statedb

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// After a crash at any write, the state is that of the logged generation, and nothing else is left (spec C6).
func TestCrashAtEveryStepOfRebuild(t *testing.T) {
	longtest.Slow(t)
	blockOf := []message.Seq{5, 3} // by generation
	snapshot, mem, rng := snapshotAt(t, 2), vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 1))
	require.NoError(t, openAt(t, mem, blockOf[0]).Close())
	type crash struct {
		left   vfs.FS
		logged uint64
		when   string
	}
	var (
		mu      sync.Mutex
		crashes []crash
		logged  atomic.Uint64
	)
	d, err := openOn(errorfs.Wrap(lockedReuse{mem, &mu}, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		for _, percent := range []int{0, 50, 100} {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				crashes = append(crashes, crash{
					logged: logged.Load(), left: mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng}), when: fmt.Sprint(op, percent),
				})
			}
		}
		return nil
	})))
	require.NoError(t, err)

	require.NoError(t, d.BeginRebuild())
	require.NoError(t, d.SettleRebuild(0))
	require.Equal(t, blockOf[0], d.Seq())
	require.NoError(t, d.BeginRebuild())
	require.NoError(t, d.Restore(bytes.NewReader(snapshot)))
	require.NoError(t, advanceTo(d, blockOf[1]))
	require.NoError(t, d.SealRebuild(1))
	logged.Store(1)
	require.NoError(t, d.SettleRebuild(1))
	require.NoError(t, d.Close())

	require.Greater(t, len(crashes), 300)
	for i := 0; i < len(crashes); i += longtest.Pick(7, 1) {
		c := crashes[i]
		d := requireSurvivor(t, c.left, 0, c.when)
		require.False(t, d.exists(unsealedName), c.when)
		require.NoError(t, d.SettleRebuild(c.logged), c.when)
		require.Equal(t, blockOf[c.logged], d.Seq(), c.when)
		require.NoError(t, rangeAll(t, d), c.when)
		require.NoError(t, d.Close(), c.when)
		names, err := c.left.List(mountPoint)
		require.NoError(t, err)
		require.ElementsMatch(t, []string{currentName, lockName}, names, c.when)
	}
}

// Whenever the disk fills up, a rebuild gives its space back.
func TestFullDiskAtEveryStepOfRebuild(t *testing.T) {
	for files := int64(0); ; files++ {
		mem := vfs.NewMem()
		require.NoError(t, openAt(t, mem, 5).Close())
		var room atomic.Int64
		room.Store(1000)
		d, err := openOn(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate && room.Add(-1) < 0 {
				return syscall.ENOSPC
			}
			return nil
		})))
		require.NoError(t, err)

		room.Store(files)
		if err = d.BeginRebuild(); err == nil {
			err = cmp.Or(advanceTo(d, 3), d.SealRebuild(1))
		}
		_ = d.Close()
		if err == nil {
			require.Greater(t, files, int64(10))
			return
		}
		names, err := mem.List(mountPoint)
		require.NoError(t, err)
		require.ElementsMatch(t, []string{currentName, lockName}, names, files)
	}
}

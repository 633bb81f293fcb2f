package statedb

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// After a crash at any write, the state is that of the logged generation, and nothing else is left (spec C6).
func TestCrashAtEveryStepOfRebuild(t *testing.T) {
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

	require.NoError(t, d.BeginRebuild(1))
	require.NoError(t, d.SettleRebuild(0))
	require.Equal(t, blockOf[0], d.Seq())
	require.NoError(t, d.BeginRebuild(1))
	require.NoError(t, d.Restore(bytes.NewReader(snapshot)))
	require.NoError(t, advanceTo(d, blockOf[1]))
	logged.Store(1)
	require.NoError(t, d.SettleRebuild(1))
	require.NoError(t, d.Close())

	require.Greater(t, len(crashes), 300)
	for i := 0; i < len(crashes); i += longtest.Pick(7, 1) {
		c := crashes[i]
		d := requireSurvivor(t, c.left, 0, c.when)
		require.NoError(t, d.SettleRebuild(c.logged), c.when)
		require.Equal(t, blockOf[c.logged], d.Seq(), c.when)
		require.NoError(t, rangeAll(t, d), c.when)
		require.NoError(t, d.Close(), c.when)
		names, err := c.left.List(mountPoint)
		require.NoError(t, err)
		require.ElementsMatch(t, []string{currentName, lockName}, names, c.when)
	}
}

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

const mountPoint = "/data/replica/app"

// openOn opens a database whose scrub takes one entry in each step, so that Open does not finish it.
func openOn(fs vfs.FS) (*DB, error) { return openWithStep(fs, 1) }

func openWithStep(fs vfs.FS, stepBytes int) (*DB, error) {
	Mounts.Store(mountPoint, fs)
	defer Mounts.Delete(mountPoint)
	return Open(mountPoint, Options{CacheBytes: 1, stepBytes: stepBytes})
}

// openAt opens a database and advances it to a block.
func openAt(t testing.TB, fs vfs.FS, seq message.Seq) *DB {
	d, err := openOn(fs)
	require.NoError(t, err)
	require.NoError(t, advanceTo(d, seq))
	return d
}

// entriesAt returns the state after a block. Each block adds, changes and deletes a key.
func entriesAt(seq message.Seq) map[string]string {
	entries := map[string]string{}
	for s := range seq {
		entries[fmt.Sprint("k", s)], entries["changed"], entries[fmt.Sprint("d", seq)] = "added", fmt.Sprint(seq), ""
	}
	return entries
}

func advanceTo(d *DB, seq message.Seq) error {
	for d.Seq() < seq && d.Err() == nil {
		_, _ = d.Put(fmt.Sprint("d", d.Seq()), nil)
		for key, value := range entriesAt(d.Seq() + 1) {
			_, _ = d.Put(key, []byte(value))
		}
		_ = d.EndBlock(d.Seq()+1, []byte("meta"), false)
	}
	return d.Sync()
}

func snapshotAt(t testing.TB, seq message.Seq) []byte {
	d := openAt(t, vfs.NewMem(), seq)
	defer d.Close()
	write, err := d.Freeze()
	require.NoError(t, err)
	var b bytes.Buffer
	require.NoError(t, write(&b))
	return b.Bytes()
}

// rangeAll requires that Range yields only the entries of the last block, and all of them unless it fails.
func rangeAll(t testing.TB, d *DB) error {
	got := map[string]string{}
	err := d.Range("\x00", End, func(key string, value []byte) bool { got[key] = string(value); return true })
	require.Subset(t, entriesAt(d.Seq()), got)
	if err == nil {
		require.Equal(t, entriesAt(d.Seq()), got)
	}
	return err
}

// lifetime creates, writes, flushes, reopens, restores and closes a database, until it fails.
type lifetime struct {
	snapshot []byte // of block 6
	promised atomic.Uint64
}

func (l *lifetime) run(fs vfs.FS) error {
	d, err := openOn(fs)
	if err != nil {
		return err
	}
	advance := func(seq message.Seq) {
		if advanceTo(d, seq) == nil {
			l.promised.Store(uint64(seq))
		}
	}
	advance(1)
	_ = d.do(d.pebble.Flush) // creates a manifest
	advance(2)
	_ = d.do(d.pebble.Flush) // appends to it
	advance(3)
	if err := cmp.Or(d.Err(), d.Close()); err != nil {
		return err
	}
	if d, err = openOn(fs); err != nil {
		return err
	}
	advance(4)
	if d.Err() == nil {
		l.promised.Store(0) // pbft.Durable allows the empty state after a crash in Restore
		_ = d.Restore(bytes.NewReader(l.snapshot))
	}
	advance(6)
	advance(7)
	return cmp.Or(d.Err(), d.Close())
}

// requireSurvivor opens a database, which must have the state after a block that is at least the promised one.
func requireSurvivor(t *testing.T, fs vfs.FS, promised uint64, when string) *DB {
	d, err := openOn(fs)
	require.NoError(t, err, when)
	require.GreaterOrEqual(t, uint64(d.Seq()), promised, when)
	require.False(t, d.Doubted(), when)
	require.NoError(t, cmp.Or(rangeAll(t, d), d.Check(), d.Sync()), when)
	return d
}

// lockedReuse keeps CrashClone out of ReuseForWrite, which takes a read lock twice and would deadlock.
type lockedReuse struct {
	vfs.FS

	mu *sync.Mutex
}

func (l lockedReuse) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.FS.ReuseForWrite(from, to, c)
}

func TestPowerFailsAtEveryOperation(t *testing.T) {
	longtest.Slow(t)
	l, mem, rng := lifetime{snapshot: snapshotAt(t, 6)}, vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 1))
	var mu sync.Mutex
	var checks []func()
	require.NoError(t, l.run(errorfs.Wrap(lockedReuse{mem, &mu}, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		for _, percent := range []int{0, 50} {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				promised, left := l.promised.Load(), mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng})
				promised = min(promised, l.promised.Load())
				checks = append(checks, func() { requireSurvivor(t, left, promised, fmt.Sprint(op, percent)).Close() })
			}
		}
		return nil
	}))))
	require.Greater(t, len(checks), 200)
	for _, check := range checks {
		check()
	}
}

// A disk on which everything fails also stands for a killed process, whose writes are visible but not durable.
func TestDiskFailsAtEveryOperation(t *testing.T) {
	longtest.Slow(t)
	snapshot := snapshotAt(t, 6)
	for name, lasts := range map[string]func(errorfs.OpKind) bool{
		"once":   func(errorfs.OpKind) bool { return false },
		"full":   func(k errorfs.OpKind) bool { return k == errorfs.OpFileWrite || k == errorfs.OpCreate },
		"killed": func(errorfs.OpKind) bool { return true },
	} {
		t.Run(name, func(t *testing.T) {
			for at := int64(1); ; at += longtest.Pick[int64](7, 1) {
				l, mem, when := lifetime{snapshot: snapshot}, vfs.NewCrashableMem(), ""
				var ops atomic.Int64
				err := l.run(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
					if n := ops.Add(1); n == at {
						when = fmt.Sprint("operation ", at, op)
					} else if n < at || !lasts(op.Kind) {
						return nil
					}
					return syscall.ENOSPC
				})))
				if ops.Load() < at {
					require.NoError(t, err)
					require.Greater(t, at, int64(200))
					return
				}
				if err != nil {
					require.ErrorIs(t, err, syscall.ENOSPC, when)
					require.NotErrorIs(t, err, ErrDamaged, when)
				}
				d := requireSurvivor(t, mem, l.promised.Load(), when)
				requireSurvivor(t, mem.CrashClone(vfs.CrashCloneCfg{}), uint64(d.Seq()), when+", then power").Close()
				require.NoError(t, d.Close())
			}
		})
	}
}

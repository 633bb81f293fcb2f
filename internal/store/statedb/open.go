package statedb

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/internal/base/presence"
)

// The names in the directory of a state.
const (
	currentName = "db"
	newName     = "db.new" // is being built
	oldName     = "db.old" // is being removed
	lockName    = "LOCK"
	checkName   = "CHECK"   // makes Open hash all entries before it returns
	partialName = "PARTIAL" // in a database whose directory was made again while it was open; Open discards that one
)

// Options configure Open.
type Options struct {
	Budget     int64 // the memory for caches and memtables; the default is limits.StateBytes
	CacheBytes int64 // Pebble's cache; if it is set, values get half as much, and Budget has no effect
	ReadOnly   bool  // the state must exist, and is not checked

	stepBytes int // of the scrub; the default is scrubStepBytes
}

// Mounts maps a directory to the vfs.FS in which Open finds it, so that simulations can use package state although
// Pebble is no part of its API. All other directories are those of the operating system.
var Mounts sync.Map

// Open opens the state in a directory, or creates an empty one. Unless it is read-only, the entries are compared with
// their digest, usually in the background: see checkOrScrub.
func Open(dir string, o Options) (d *DB, err error) {
	if dir == InMemory {
		return openMemory(), nil
	}
	o.Budget = cmp.Or(o.Budget, limits.StateBytes()) // the default may change while the database is open
	d = &DB{fs: vfs.Default, dir: dir, name: currentName, options: o}
	if mounted, ok := Mounts.Load(dir); ok {
		d.fs = mounted.(vfs.FS)
	}
	if o.ReadOnly {
		_, err = d.fs.Stat(d.path(currentName))
	} else {
		err = d.fs.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("open the state: %w", err)
	}
	if d.fs == vfs.Default {
		d.pinned = presence.Pin(dir)
	}
	d.present.Stat = d.stat
	if d.lock, err = d.fs.Lock(d.path(lockName)); err != nil {
		return nil, explainLock(dir, err)
	}
	if o.ReadOnly {
		err = d.do(d.openCurrent)
	} else if err = d.checkReset(); err == nil {
		err = cmp.Or(d.do(d.prepare), d.do(d.openCurrent), d.do(d.checkOrScrub))
	}
	if err != nil {
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

func (d *DB) path(name string) string { return d.fs.PathJoin(cmp.Or(d.pinned, d.dir), name) }

// exists makes the database fail if it cannot tell.
func (d *DB) exists(name string) bool {
	_, err := disk{d.fs, d}.Stat(d.path(name))
	return err == nil
}

func (d *DB) syncDir(dir string) error {
	f, err := d.fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// syncParents makes the path to the state durable. It skips the directories that no replica can have created.
func (d *DB) syncParents() error {
	for dir := d.path(""); dir != d.fs.PathDir(dir); {
		dir = d.fs.PathDir(dir)
		err := d.syncDir(dir)
		if err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EINVAL) && !errors.Is(err, syscall.EROFS) {
			return err
		}
	}
	return nil
}

// prepare removes what a crash has left, and creates the database if there is none.
func (d *DB) prepare() error {
	found := d.exists(currentName) && !d.exists(d.fs.PathJoin(currentName, partialName))
	if err := d.Fail(d.syncDir(d.path(""))); err != nil { // a process may have been killed in install
		return err
	}
	err := errors.Join(d.removeUnfinished(), d.fs.RemoveAll(d.path(oldName)))
	if err != nil || found {
		return err
	}
	if err := cmp.Or(d.syncParents(), d.buildEmpty()); err != nil {
		return err
	}
	return d.install(newName)
}

// removeUnfinished frees the space of the databases that were being built, which may have filled the disk.
func (d *DB) removeUnfinished() error {
	return errors.Join(d.fs.RemoveAll(d.path(newName)), d.fs.RemoveAll(d.path(unsealedName)))
}

// tableBlockBytes is the size at which Pebble ends a block of a table, which is the unit in which it reads.
const tableBlockBytes = 4 << 10

// PebbleOptions returns the settings that decide the speed and the memory of a database.
func PebbleOptions(o Options) *pebble.Options {
	memory := o.shares()
	p := &pebble.Options{
		FormatMajorVersion: pebble.FormatTableFormatV6, // named, so that a newer Pebble does not prevent a downgrade
		CacheSize:          memory.pebble,
		MemTableSize:       uint64(memory.memTable),
		LBaseMaxBytes:      max(8*memory.memTable, 64<<20), // as much as the newest level has when it is compacted
		// At the default of 4, every second flush rewrites the next level, which costs more than it saves in reads.
		L0CompactionThreshold: 12,
		// A snapshot competes with flushes and compactions for the disk, and must not make Pebble stall writes.
		MemTableStopWritesThreshold: 4,
		L0StopWritesThreshold:       64,
		ReadOnly:                    o.ReadOnly,
	}
	p.TargetFileSizes[0] = 4 << 20
	p.Levels[0].BlockSize = tableBlockBytes
	p.Levels[0].FilterPolicy = bloom.FilterPolicy(10) // each new key is looked up before it is written
	return p
}

func (d *DB) pebbleOptions() *pebble.Options {
	p := PebbleOptions(d.options)
	p.FS, p.Logger = disk{d.fs, d}, logger{d}
	p.EventListener = &pebble.EventListener{
		BackgroundError: d.backgroundErrors(),
		DataCorruption:  func(info pebble.DataCorruptionInfo) { _ = d.Fail(fmt.Errorf("%w: %w", ErrDamaged, info.Details)) },
	}
	return p
}

func (d *DB) openCurrent() error {
	o := d.pebbleOptions()
	o.ErrorIfNotExists = true
	if !d.options.ReadOnly {
		o.FS = disk{d.watch(), d}
	}
	db, err := openPebble(d.path(d.name), o, limits.Descriptors().Tables)
	if err != nil {
		return err
	}
	d.streaming.Lock()
	d.pebble = db
	d.streaming.Unlock()
	memory := d.options.shares()
	d.batch, d.spare = db.NewBatch(), db.NewBatch()
	d.cache = newCache(memory.values - memory.filter())
	d.delayedBytes = memory.delayed()
	d.filter = newFilter(memory.filter())
	d.unreserve = limits.ReserveOutsideHeap(memory.outsideHeap())
	d.flushing = flushing{}
	d.unsynced = false // Pebble has flushed what its log had
	return d.loadHead()
}

// build makes a durable database beside the current one. fill adds the entries, and sets the head.
func (d *DB) build(fill func(*head, *loader) error) error {
	o := d.pebbleOptions()
	o.DisableWAL, o.ErrorIfExists = true, true
	db, err := openPebble(d.path(newName), o, tablesMin) // nobody queries it
	if err != nil {
		return err
	}
	h, entries := head{hash: newLattice()}, d.newLoader(db)
	if err = cmp.Or(fill(&h, entries), entries.flush()); err == nil {
		b := db.NewBatch()
		_ = b.Set([]byte(formatKey), []byte(format), nil)
		err = cmp.Or(h.store(b), db.Flush())
	}
	return d.Fail(errors.Join(err, db.Close()))
}

func (d *DB) buildEmpty() error { return d.build(func(*head, *loader) error { return nil }) }

// install replaces the current database, which is closed, by the named one. A crash between the two renames leaves the
// empty state, and the replica then restores the snapshot again.
func (d *DB) install(name string) error {
	if d.exists(d.name) {
		// Without the sync, a power failure could bring the old database back and lose a rebuilt one.
		if err := cmp.Or(d.fs.Rename(d.path(d.name), d.path(oldName)), d.syncDir(d.path(""))); err != nil {
			return err
		}
	}
	if err := cmp.Or(disk{d.fs, d}.Rename(d.path(name), d.path(d.name)), d.Err(), d.syncDir(d.path(""))); err != nil {
		return err
	}
	return d.fs.RemoveAll(d.path(oldName))
}

// switchTo closes the open database, renames another one, and opens that.
func (d *DB) switchTo(from, to string) error {
	d.dropPending()
	d.gaps, d.name = gaps{}, to
	return cmp.Or(d.do(d.closeCurrent), d.do(func() error { return d.install(from) }), d.do(d.openCurrent))
}

// closeCurrent ends the scrub, waits for the commit, the snapshots that are being written and the views that are being
// read, and cancels the other snapshots and views.
func (d *DB) closeCurrent() (err error) {
	g := guard{db: d} // after one panic, Pebble may panic again about the references that it has leaked
	defer g.end(&err)
	d.awaitCommit()
	defer d.present.Clear() // once Pebble adds no more files
	defer d.unread.close()
	d.scrub.stop()
	d.filter.release()
	d.streaming.Lock()
	defer d.streaming.Unlock()
	for snapshot := range d.frozen.Range {
		err = errors.Join(err, snapshot.(*pebble.Snapshot).Close())
	}
	d.frozen.Clear()
	d.endSharing()
	if db := d.pebble; db != nil {
		d.pebble = nil
		d.cache.release()
		d.lastRead = read{}
		d.unreserve()
		err = errors.Join(err, db.Close())
	}
	return err
}

// Close makes all blocks durable unless the database has failed, and closes it. Further calls do nothing.
func (d *DB) Close() (err error) {
	if d.lock == nil {
		return nil
	}
	d.scrub.stop()
	if d.Err() == nil {
		err = cmp.Or(d.Sync(), d.do(d.closeCurrent))
	}
	d.failure.CompareAndSwap(nil, new(fmt.Errorf("state in %s: %w", d.dir, fs.ErrClosed)))
	err = errors.Join(err, d.closeCurrent())
	if strings.HasPrefix(d.name, rebuildPrefix) {
		err = errors.Join(err, d.removeUnfinished())
	}
	err = errors.Join(err, d.lock.Close())
	d.lock = nil
	return err
}

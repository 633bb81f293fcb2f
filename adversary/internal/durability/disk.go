package durability

import (
	"syscall"

	"github.com/twothirds-bft/twothirds/adversary/disk"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// failingDisk fails at one of its next syncs. A failure at another moment would add nothing, because a crash may undo each
// change since the last sync.
type failingDisk struct {
	*disk.FS

	draw   func(label string, n uint64) uint64
	left   uint64 // the number of syncs up to the one that fails, or 0
	failed bool
}

// syncsMost is the number of syncs in a call that begins a new segment.
const syncsMost = 4

func (d *failingDisk) arm() { d.left = 1 + d.draw("failing-sync", syncsMost) }

// disarm reports whether a sync has failed since arm.
func (d *failingDisk) disarm() bool {
	failed := d.failed
	d.left = 0
	d.failed = false
	return failed
}

// end ends the process, and mostly its machine too.
func (d *failingDisk) end() {
	if d.draw("power", 3) == 0 {
		d.Kill()
	} else {
		d.Crash()
	}
}

// beforeSync makes the sync fail if it is due. Either the disk reports an error, or the process ends.
func (d *failingDisk) beforeSync() {
	if d.left == 0 {
		return
	}
	d.left--
	if d.left > 0 {
		return
	}
	d.failed = true
	if d.draw("sync-error", 3) == 2 {
		d.FailSync(syscall.EIO)
	} else {
		d.end()
	}
}

func (d *failingDisk) Create(name string) (wal.File, error)  { return d.wrap(d.FS.Create(name)) }
func (d *failingDisk) OpenDir(name string) (wal.File, error) { return d.wrap(d.FS.OpenDir(name)) }

func (d *failingDisk) OpenReadWrite(name string) (wal.File, error) {
	return d.wrap(d.FS.OpenReadWrite(name))
}

func (d *failingDisk) wrap(f wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return failingFile{f, d}, nil
}

type failingFile struct {
	wal.File

	disk *failingDisk
}

func (f failingFile) SyncData() error { return f.Sync() }

func (f failingFile) Sync() error {
	f.disk.beforeSync()
	return f.File.Sync()
}

package heavytests

import (
	"errors"
	"io"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/storagetest"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// The log passes the conformance suite on pebble's crashable file system, whatever share of the unsynced data survives a
// power failure (spec R3). This guards against a mistake that the log shares with the file system of its own tests.
func TestLogOnPebbleFS(t *testing.T) {
	for name, percent := range map[string]int{"none": 0, "half": 50, "all": 100} {
		t.Run(name, func(t *testing.T) {
			storagetest.Run(t, func(*testing.T) storagetest.Disk {
				crash := vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(1, 2))}
				return &pebbleDisk{fs: &pebbleFS{MemFS: vfs.NewCrashableMem()}, crash: crash}
			})
		})
	}
}

type pebbleDisk struct {
	fs    *pebbleFS
	crash vfs.CrashCloneCfg
}

// options uses small segments, so that the suite fills several.
func (d *pebbleDisk) options() wal.Options { return wal.Options{SegmentBytes: 4 << 10, FS: d.fs} }

func (d *pebbleDisk) Create() (storage.Log, error) { return wal.Create("log", d.options()) }
func (d *pebbleDisk) Open() (storage.Log, error)   { return wal.Open("log", d.options()) }
func (d *pebbleDisk) FailSync(err error)           { d.fs.syncErr = err }
func (d *pebbleDisk) Crash()                       { d.fs = &pebbleFS{MemFS: d.fs.CrashClone(d.crash)} }

// pebbleFS adapts pebble's file system to wal.FS.
type pebbleFS struct {
	*vfs.MemFS

	syncErr error // returned by the next sync
}

const anyUse = vfs.WriteCategoryUnspecified

func (p *pebbleFS) Create(name string) (wal.File, error)  { return p.wrap(p.MemFS.Create(name, anyUse)) }
func (p *pebbleFS) Open(name string) (wal.File, error)    { return p.wrap(p.MemFS.Open(name)) }
func (p *pebbleFS) OpenDir(name string) (wal.File, error) { return p.wrap(p.MemFS.OpenDir(name)) }

func (p *pebbleFS) OpenReadWrite(name string) (wal.File, error) {
	return p.wrap(p.MemFS.OpenReadWrite(name, anyUse))
}

func (p *pebbleFS) Lock(name string) (io.Closer, error) {
	l, err := p.MemFS.Lock(name)
	if errors.Is(err, syscall.EAGAIN) {
		err = storage.ErrLocked
	}
	return l, err
}

func (p *pebbleFS) wrap(f vfs.File, err error) (wal.File, error) { return pebbleFile{f, p}, err }

type pebbleFile struct {
	vfs.File

	fs *pebbleFS
}

func (pebbleFile) Truncate(int64) error { return nil } // wal.File allows it to do nothing
func (f pebbleFile) SyncData() error    { return f.Sync() }

func (f pebbleFile) Sync() error {
	if err := f.fs.syncErr; err != nil {
		f.fs.syncErr = nil
		return err
	}
	return f.File.Sync()
}

func (f pebbleFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

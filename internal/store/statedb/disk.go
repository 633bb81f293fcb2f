package statedb

import (
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// disk is the file system that Pebble sees. It records an I/O error as the failure of the database. After any failure,
// it drops all writes and reports success, which leaves the files as if the process had been killed.
//
// Pebble cannot be stopped once it has seen a write fail: it retries a flush without end while Open waits for it, and
// ends the process if it cannot write its manifest or rotate its log. It also reports some failed reads as corruption.
type disk struct {
	vfs.FS

	db *DB
}

func (k disk) write(f func() error) error {
	if k.db.Err() == nil {
		_ = k.db.Fail(f())
	}
	return nil
}

func (k disk) read(err error) error {
	if !errors.Is(err, io.EOF) && !errors.Is(err, fs.ErrNotExist) {
		_ = k.db.Fail(err)
	}
	return err
}

func (k disk) openForWrite(open func() (vfs.File, error)) (vfs.File, error) {
	f := &diskFile{vfs.NewMemFile(nil), k}
	return f, k.write(func() error {
		opened, err := open()
		if err == nil {
			f.File = opened
		}
		return err
	})
}

func (k disk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(k.PathBase(name), "marker.") { // it must not become durable before the manifest that it names
		_ = k.write(func() error { return k.db.syncDir(k.PathDir(name)) })
	}
	return k.openForWrite(func() (vfs.File, error) { return k.FS.Create(name, c) })
}

func (k disk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return k.openForWrite(func() (vfs.File, error) { return k.FS.ReuseForWrite(from, to, c) })
}

func (k disk) OpenDir(name string) (vfs.File, error) {
	return k.openForWrite(func() (vfs.File, error) { return k.FS.OpenDir(name) })
}

func (k disk) Rename(from, to string) error {
	return k.write(func() error { return k.FS.Rename(from, to) })
}

func (k disk) Remove(name string) error {
	return k.write(func() error {
		if err := k.FS.Remove(name); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
}

func (k disk) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := k.FS.Open(name, options...)
	if err != nil {
		return nil, k.read(err)
	}
	return &diskFile{f, k}, nil
}

func (k disk) Stat(name string) (vfs.FileInfo, error) {
	info, err := k.FS.Stat(name)
	return info, k.read(err)
}

// List hides its error too. If Pebble's Open fails at a late step, it leaves a goroutine that panics.
func (k disk) List(dir string) ([]string, error) {
	names, err := k.FS.List(dir)
	_ = k.db.Fail(err)
	return names, nil
}

type diskFile struct {
	vfs.File

	disk disk
}

func (f *diskFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	return n, f.disk.read(err)
}

func (f *diskFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	return n, f.disk.read(err)
}

// Stat hides its error, because Pebble calls it when it rotates its log.
func (f *diskFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	if f.disk.read(err) != nil {
		return vfs.NewMemFile(nil).Stat()
	}
	return info, nil
}

func (f *diskFile) Write(p []byte) (int, error) {
	return len(p), f.disk.write(func() error { _, err := f.File.Write(p); return err })
}

// Preallocate does nothing. Pebble would reserve 9 MB for the log of even an empty state, and keep them after Close.
// That would only speed up syncs, of which a replica needs one in about 128 blocks.
func (f *diskFile) Preallocate(_, _ int64) error { return nil }

func (f *diskFile) Sync() error     { return f.disk.write(f.File.Sync) }
func (f *diskFile) SyncData() error { return f.disk.write(f.File.SyncData) }

func (f *diskFile) SyncTo(length int64) (full bool, err error) {
	err = f.disk.write(func() error { full, err = f.File.SyncTo(length); return err })
	return full, err
}

func (f *diskFile) Close() error {
	_ = f.disk.db.Fail(f.File.Close())
	return nil
}

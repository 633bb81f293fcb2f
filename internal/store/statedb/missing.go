package statedb

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/internal/base/presence"
)

// Missing returns the path of a file of the open database that has been deleted or replaced, or "". Any goroutine may
// call it.
func (d *DB) Missing() string { return d.present.Missing() }

// stat is for presence.Set, to which Pebble's descriptions of files are of no use.
func (d *DB) stat(path string) (fs.FileInfo, error) {
	if d.fs == vfs.Default {
		return os.Stat(path)
	}
	return d.fs.Stat(path)
}

// neededName matches the names of the files that Pebble needs to open a database.
var neededName = regexp.MustCompile(`^(\d+\.(sst|log)$|MANIFEST-\d+$|marker\.)`)

// watchedFS tells a presence.Set which files the open database has.
type watchedFS struct {
	vfs.FS

	present *presence.Set
	unread  *unreadTables
}

// unreadTables keeps new tables open until Pebble first reads them, which may be long after it has written them. A table that
// was deleted before that would stop the replica, at the latest in the snapshot that is to save its state.
type unreadTables struct {
	mu    sync.Mutex
	files map[string]vfs.File
}

// keep opens a table, as far as the descriptors allow.
func (u *unreadTables) keep(path string) {
	f, err := vfs.Default.Open(path)
	if err != nil {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.files) >= limits.Descriptors().Tables/4 || u.files[path] != nil {
		_ = f.Close()
		return
	}
	u.files[path] = f
}

// take returns a table that the caller must close, or nil.
func (u *unreadTables) take(path string) vfs.File {
	u.mu.Lock()
	defer u.mu.Unlock()
	f := u.files[path]
	delete(u.files, path)
	return f
}

// close must be called when Pebble has been closed.
func (u *unreadTables) close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, f := range u.files {
		_ = f.Close()
	}
	clear(u.files)
}

// watch expects the files of the database that is about to be opened, and returns the file system for Pebble.
func (d *DB) watch() vfs.FS {
	d.unread.files = map[string]vfs.File{}
	w := watchedFS{d.fs, &d.present, &d.unread}
	names, _ := d.fs.List(d.path(d.name)) // Pebble reports the error
	for _, name := range names {
		w.expect(d.fs.PathJoin(d.path(d.name), name))
	}
	return w
}

func (w watchedFS) expect(path string) {
	if neededName.MatchString(w.PathBase(path)) {
		w.present.Add(path)
	}
	if w.FS == vfs.Default && strings.HasSuffix(path, ".sst") {
		w.unread.keep(path)
	}
}

func (w watchedFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	f := w.unread.take(name)
	if f == nil {
		return w.FS.Open(name, options...)
	}
	for _, o := range options {
		o.Apply(f)
	}
	return f, nil
}

// Create makes the directory again if it is gone. Pebble needs a new file after as little as 256 KiB of writes, and the
// replica must not stop for that, because it may hold the last copy of its log too.
func (w watchedFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.Create(name, c)
	if errors.Is(err, fs.ErrNotExist) && w.MkdirAll(w.PathJoin(w.PathDir(name), partialName), 0o700) == nil {
		f, err = w.FS.Create(name, c)
	}
	if err == nil {
		w.expect(name)
	}
	return f, err
}

func (w watchedFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	w.present.Forget(from)
	f, err := w.FS.ReuseForWrite(from, to, c)
	if err != nil {
		return w.Create(to, c)
	}
	w.expect(to)
	return f, nil
}

func (w watchedFS) Remove(name string) error {
	w.present.Forget(name)
	if f := w.unread.take(name); f != nil {
		_ = f.Close()
	}
	return w.FS.Remove(name)
}

package wal

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/presence"
	"github.com/twothirds-bft/twothirds/storage"
)

const dirPerm = 0o700

// Create creates an empty log in dir, and creates dir if necessary. The log is durable when Create returns. It has no
// states yet: a replica that is allowed to start with an empty log records this before its first message (spec R2). If
// dir has a log to which nothing was ever written, Create opens it, so a first start that failed can be repeated.
//
// Create returns storage.ErrExist if dir has any other log, storage.ErrLocked if that log is open, or an error of the
// file system.
func Create(dir string, opts Options) (*Log, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	opts = opts.withDefaults()
	if err := makeDir(opts.FS, filepath.Clean(dir)); err != nil {
		return nil, err
	}
	return openLocked(dir, opts, (*Log).createFirst)
}

// Open opens the log in dir after a crash or Close. It reads the whole log and discards a torn tail. All remaining
// records are durable when it returns.
//
// Open returns storage.ErrNotExist if there is no log, storage.ErrLocked if the log is already open, or an error of the
// file system. If a durable record is damaged and [Options.SkipDamaged] does not cover it, Open returns a
// *storage.CorruptError and changes nothing.
func Open(dir string, opts Options) (*Log, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return openLocked(dir, opts.withDefaults(), (*Log).recover)
}

// openLocked locks a directory and calls start with the sorted numbers of its segments.
func openLocked(dir string, opts Options, start func(*Log, []uint64) error) (*Log, error) {
	lock, err := opts.FS.Lock(filepath.Join(dir, lockName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w in %s", storage.ErrNotExist, dir)
	}
	if err != nil {
		return nil, err
	}
	if opts.FS == OS {
		dir = presence.Pin(dir)
	}
	l := &Log{dir: dir, opts: opts, lock: lock, files: files{failed: make(map[string]error), closing: make(chan struct{})}}
	l.present.Stat = l.stat
	numbers, err := listSegments(opts.FS, dir)
	if err == nil {
		err = start(l, numbers)
	}
	if err != nil {
		return nil, errors.Join(l.describeError(err), lock.Close())
	}
	return l, nil
}

// removeTemps removes incomplete segments and files, which may use space that is needed.
func (l *Log) removeTemps() error {
	names, err := l.opts.FS.List(l.dir)
	for _, name := range names {
		if _, ok := parseName(name, suffixTemp); ok && err == nil {
			err = l.opts.FS.Remove(filepath.Join(l.dir, name))
		}
	}
	if err != nil {
		return err
	}
	return l.removeTempFiles()
}

// makeDir creates a directory and syncs the parent of each new directory. If the directory exists, it syncs the parent
// as well, since the directory may be new and not durable yet. If this user may not open the parent, another user made
// the directory, and must have made it durable.
func makeDir(fsys FS, dir string) error {
	parent := filepath.Dir(dir)
	if _, err := fsys.List(dir); err == nil {
		if err = syncDir(fsys, parent); errors.Is(err, fs.ErrPermission) {
			return nil
		}
		return err
	}
	parents := []string{parent}
	for above := filepath.Dir(parent); above != parent; parent, above = above, filepath.Dir(above) {
		if _, err := fsys.List(parent); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		parents = append(parents, above)
	}
	if err := fsys.MkdirAll(dir, dirPerm); err != nil {
		return err
	}
	for _, parent := range parents {
		if err := syncDir(fsys, parent); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) createFirst(numbers []uint64) error {
	if len(numbers) > 0 {
		if !l.neverWritten(numbers) {
			return fmt.Errorf("%w in %s", storage.ErrExist, l.dir)
		}
		return l.recover(numbers)
	}
	if err := l.removeTemps(); err != nil {
		return err
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // never returns an error
	l.id = le.Uint64(id[:])
	return l.createSegment(1, 0)
}

// neverWritten reports whether the log has a single segment without any record.
func (l *Log) neverWritten(numbers []uint64) bool {
	if len(numbers) > 1 || numbers[0] != 1 {
		return false
	}
	h, reason, err := l.readHeader(1)
	if err != nil || reason != "" || h.head != segmentHeaderBytes {
		return false
	}
	f, size, err := l.openSegment(1)
	if err != nil {
		return false
	}
	defer f.Close()
	_, written, err := newScanner(f, size, newKey(h.log, 1)).next()
	return err == nil && !written
}

// listSegments returns the sorted numbers of the segments in a directory.
func listSegments(fsys FS, dir string) ([]uint64, error) {
	names, err := fsys.List(dir)
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	for _, name := range names {
		if number, ok := parseName(name, suffix); ok {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

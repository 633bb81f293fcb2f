package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

// Tests in which one call of the file system fails.

// Operations that only everyCallFS reports.
const (
	opOpen     op = "open"
	opList     op = "list"
	opMkdir    op = "make directory"
	opSize     op = "size"
	opReserve  op = "preallocate"
	opTruncate op = "truncate"
)

// everyCallFS is a hookFS that also calls the hook for the remaining operations, other than locking and closing.
type everyCallFS struct{ *hookFS }

func hookEveryCall(fsys FS, hook func(o op, name string) error) everyCallFS {
	return everyCallFS{&hookFS{fsys, hook}}
}

func (e everyCallFS) open(name string, open func(string) (File, error)) (f File, err error) {
	if err := e.do(opOpen, name, func() error { f, err = open(name); return err }); err != nil {
		return nil, err
	}
	return everyCallFile{f.(*hookFile)}, nil
}

func (e everyCallFS) Create(name string) (File, error)  { return e.open(name, e.hookFS.Create) }
func (e everyCallFS) Open(name string) (File, error)    { return e.open(name, e.hookFS.Open) }
func (e everyCallFS) OpenDir(name string) (File, error) { return e.open(name, e.hookFS.OpenDir) }
func (e everyCallFS) OpenReadWrite(name string) (File, error) {
	return e.open(name, e.hookFS.OpenReadWrite)
}

func (e everyCallFS) MkdirAll(dir string, perm fs.FileMode) error {
	return e.do(opMkdir, dir, func() error { return e.FS.MkdirAll(dir, perm) })
}

func (e everyCallFS) List(dir string) (names []string, err error) {
	err = e.do(opList, dir, func() error { names, err = e.FS.List(dir); return err })
	return names, err
}

type everyCallFile struct{ *hookFile }

func (f everyCallFile) Size() (size int64, err error) {
	err = f.fs.do(opSize, f.name, func() error { size, err = f.File.Size(); return err })
	return size, err
}

func (f everyCallFile) Preallocate(offset, length int64) error {
	return f.fs.do(opReserve, f.name, func() error { return f.File.Preallocate(offset, length) })
}

func (f everyCallFile) Truncate(size int64) error {
	return f.fs.do(opTruncate, f.name, func() error { return f.File.Truncate(size) })
}

// fault makes one call of a file system fail with EIO.
type fault struct {
	left int    // the calls until that one
	call string // describes the call once it has failed
}

func (f *fault) hook(o op, name string) error {
	f.left--
	if f.left != 0 {
		return nil
	}
	f.call = fmt.Sprint(o, " ", name)
	return syscall.EIO
}

// failEachCall calls run with a fault in the first call, then in the second, and so on, until a run ends without one.
func failEachCall(t *testing.T, run func(f *fault)) {
	t.Helper()
	for n := 1; ; n++ {
		f := &fault{left: n}
		run(f)
		if f.call == "" {
			require.Greater(t, n, 1, "the file system was never called")
			return
		}
	}
}

// lifetime uses every method that changes a log, and notes what the log has acknowledged.
type lifetime struct {
	mem  memFS
	opts Options
	log  *Log

	created bool
	synced  uint64 // the last entry that must survive
	file    bool   // the file "file" must survive
}

type lifetimeStep struct {
	name string
	run  func() error
	then func() // notes what a successful run has acknowledged; may be nil
}

func (l *lifetime) steps() []lifetimeStep {
	var writable storage.WritableFile
	write := func(from, to uint64) func() error { return func() error { return l.log.Write(numbered(from, to)) } }
	synced := func(last uint64) func() { return func() { l.synced = last } }
	return []lifetimeStep{
		{"leave incomplete segments", l.leave(fileName(dirName, 8, suffixTemp), fileName(dirName, 9, suffixTemp)), nil},
		{"Create", func() (err error) { l.log, err = Create(dirName, l.opts); return err }, func() { l.created = true }},
		{"Write", write(1, 40), nil},
		{"Sync", func() error { return l.log.Sync() }, synced(40)},
		{"Write more than a segment", func() error { return l.log.Write([]storage.Record{{Slot: 8, Data: make([]byte, 2*smallSegment)}}) }, nil},
		{"WriteJoined", func() error { return l.log.WriteJoined(41, content(41)[:2], content(41)[2:]) }, nil},
		{"Truncate", func() error { return l.log.Truncate(40) }, synced(41)},
		{"replace a file", func() error { return replaceFile(l.log, "kept") }, func() { l.file = true }},
		{"OpenWritable", func() (err error) { writable, err = l.log.OpenWritable("a"); return err }, nil},
		{"WriteAt", func() error { _, err := writable.WriteAt([]byte("a"), 0); return err }, nil},
		{"sync a file", func() error { return errors.Join(writable.Sync(), writable.Close()) }, nil},
		{"RenameFile", func() error { return l.log.RenameFile("a", "b") }, nil},
		{"RemoveFile", func() error { return l.log.RemoveFile("b") }, nil},
		{"leave incomplete files", l.leave(filepath.Join(dirName, filesDir, "a.1.tmp"), filepath.Join(dirName, filesDir, "b.2.tmp")), nil},
		{"flush and exit", func() error { defer kill(l.log); return l.log.flush() }, nil},
		{"Open", func() (err error) { l.log, err = Open(dirName, l.opts); return err }, nil},
		{"Write again", write(42, 43), nil},
		{"Close", func() error { return l.log.Close() }, synced(43)},
	}
}

// leave returns a step that creates files as an earlier process might have left them.
func (l *lifetime) leave(paths ...string) func() error {
	return func() (err error) {
		for _, path := range paths {
			err = errors.Join(err, l.mem.MkdirAll(filepath.Dir(path), 0))
			_, failed := l.mem.Create(path)
			err = errors.Join(err, failed)
		}
		return err
	}
}

// requireAcknowledged checks what a power failure would leave.
func (l *lifetime) requireAcknowledged(t *testing.T, call string) {
	t.Helper()
	log, err := Open(dirName, Options{FS: memFS{l.mem.CrashClone(noneUnsynced)}})
	if !l.created && errors.Is(err, storage.ErrNotExist) {
		return
	}
	require.NoError(t, err, call)
	if l.synced > 0 {
		held := heldBy(t, log)
		for i := uint64(40); i <= l.synced; i++ {
			require.Contains(t, held, i, call)
		}
		require.NotNil(t, log.State(7), call)
	}
	if l.file {
		kept, err := contentOf(log)
		require.NoError(t, err, call)
		require.Equal(t, "kept", kept, call)
	}
	require.NoError(t, log.Close(), call)
}

// Whichever call of the file system fails, the method that made it returns the error, and nothing that was acknowledged
// is lost (spec R3). The exceptions are calls that only look for a shortcut, or for a deleted segment.
func TestEveryFailureIsReported(t *testing.T) {
	var unreported []string
	failEachCall(t, func(f *fault) {
		l := &lifetime{mem: newMemFS()}
		l.opts = Options{SegmentBytes: smallSegment, FS: hookEveryCall(l.mem, f.hook)}
		for _, step := range l.steps() {
			failedBefore := f.call != ""
			if err := step.run(); err != nil {
				require.ErrorIs(t, err, syscall.EIO, "%s: %s", step.name, f.call)
				break
			}
			if f.call != "" && !failedBefore {
				unreported = append(unreported, step.name+": "+f.call)
			}
			if step.then != nil {
				step.then()
			}
		}
		l.requireAcknowledged(t, f.call)
	})
	require.Equal(t, []string{
		"Create: list log",                  // a directory that cannot be listed is created
		"Create: open 0000000000000001.wal", // a segment that cannot be opened is not known to be deleted
		"Write: open 0000000000000001.wal", "Write: open 0000000000000002.wal",
		"Write more than a segment: open 0000000000000002.wal", "Write more than a segment: open 0000000000000003.wal",
		"Write more than a segment: open 0000000000000001.wal", // it stays in the page cache
		"WriteJoined: open 0000000000000003.wal", "WriteJoined: open 0000000000000004.wal",
		"WriteJoined: open 0000000000000002.wal", // likewise
		"Truncate: open 0000000000000004.wal",
		"replace a file: list files",
		"replace a file: list log",
		"OpenWritable: list files",
		"RemoveFile: open b",                                                                                    // a file that cannot be opened is freed in one step
		"Open: open 0000000000000002.wal", "Open: open 0000000000000003.wal", "Open: open 0000000000000004.wal", // as in Create
		"Open: open 0000000000000005.wal",
	}, unreported)
}

// Create never takes a log that it cannot read for one that was never written (spec R2).
func TestCreateOverUnreadableLog(t *testing.T) {
	d := written(t, 1, 1)
	failEachCall(t, func(f *fault) {
		m := d.mount(t)
		_, err := Create(dirName, Options{FS: hookEveryCall(m, f.hook)})
		require.True(t, errors.Is(err, storage.ErrExist) || errors.Is(err, syscall.EIO), "%s: %v", f.call, err)
		require.Equal(t, d, readDirImage(t, m), f.call)
	})
}

// A Reader reports every failure, also while it decides whether a bad record is damage.
func TestReaderReportsEveryFailure(t *testing.T) {
	m := written(t, 3, 2).with(1, flip(segmentHeaderBytes)).mount(t)
	failEachCall(t, func(f *fault) {
		r, err := NewReader(dirName, Options{FS: hookEveryCall(m, f.hook)})
		if err == nil {
			err = errorsOf(r)
		}
		require.Equal(t, f.call != "", errors.Is(err, syscall.EIO), "%s: %v", f.call, err)
	})
}

// With SkipDamaged, an older segment that cannot be opened is damage. For the newest one Open returns the disk's error.
func TestSkipSegmentThatCannotBeOpened(t *testing.T) {
	d := written(t, 40, 3)
	onOpen := func(number uint64, hook func(op, string) error) FS {
		return hookEveryCall(d.mount(t), func(o op, name string) error {
			if o != opOpen || name != SegmentName(number) {
				return nil
			}
			return hook(o, name)
		})
	}
	lost := requireSkips(t, onOpen(2, func(op, string) error { return syscall.EIO }), 120)
	require.Equal(t, entriesIn(t, d[SegmentName(2)], 0, endUnknown), lost)

	var failed []bool
	failEachCall(t, func(f *fault) {
		log, err := Open(dirName, skipping(onOpen(uint64(len(d)), f.hook)))
		failed = append(failed, errors.Is(err, syscall.EIO))
		if err == nil {
			require.Empty(t, log.Damage())
			require.EqualValues(t, 120, log.Last())
		}
	})
	require.Equal(t, []bool{true, false, true, true, false}, failed, "the second call only notes which file it is, and the last run has no fault")
}

// Zeros are written ahead only for speed, so a disk that has no space for them does not break the log.
func TestNoSpaceForZeros(t *testing.T) {
	writes, refused := 0, 0
	log, err := Create(dirName, Options{FS: &hookFS{newMemFS(), func(o op, _ string) error {
		switch o {
		case opSync:
			writes = 0
		case opWrite:
			writes++
			if writes > 1 { // the first write of a Sync has the records
				refused++
				return syscall.ENOSPC
			}
		}
		return nil
	}}})
	require.NoError(t, err)
	for i := range uint64(zeroAfter) {
		require.NoError(t, log.Write(numbered(i+1, i+1)))
		require.NoError(t, log.Sync())
	}
	require.Equal(t, 1, refused)
	require.NoError(t, log.Close())
}

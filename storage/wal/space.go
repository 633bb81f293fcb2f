package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"

	"github.com/twothirds-bft/twothirds/storage"
)

// isFull reports whether an error means that the disk or this user's quota is full.
func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// reserve preallocates the space of a file between two offsets. If the disk has too little space, it allocates nothing.
// Later writes then allocate their own space, which is a little slower.
func reserve(f File, from, to int64) error {
	err := f.Preallocate(from, to-from)
	if isFull(err) {
		return f.Truncate(from)
	}
	return err
}

// spaceReporter is the optional method of an [FS] that the documentation of FS describes.
type spaceReporter interface {
	FreeBytes(dir string) (free int64, known bool)
}

// FreeBytes returns the space that this user may still fill on the disk of the log, if the file system reports it. It
// does not wait for a write or a sync, and may be called after Close.
func (l *Log) FreeBytes() (free int64, known bool) {
	if fsys, ok := l.opts.FS.(spaceReporter); ok {
		return fsys.FreeBytes(l.dir)
	}
	return 0, false
}

// smallFileBytes returns the size up to which a file may use the log's headroom. Such a file may be the certificate
// that allows the log to be truncated.
func (l *Log) smallFileBytes() int64 { return max(l.opts.SegmentBytes/64, 2<<10) }

// headroomBytes returns the free space that files must leave for the log: a full segment with its head to continue,
// another head to restart, and one small file.
func (l *Log) headroomBytes() int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	head := int64(segmentHeaderBytes)
	for _, state := range l.states {
		if state != nil {
			head += encodedBytes(int64(len(state)))
		}
	}
	return l.opts.SegmentBytes + 2*head + l.smallFileBytes()
}

// headroomWriter writes to a file of storage.Files, unless the write would use the log's headroom.
type headroomWriter struct {
	log  *Log
	file File
}

// WriteAt implements io.WriterAt. All of b counts as new space, because it may fill a hole. A gap between the end of
// the file and b also counts.
func (w headroomWriter) WriteAt(b []byte, at int64) (int, error) {
	l, end := w.log, at+int64(len(b))
	if end <= l.smallFileBytes() {
		return w.file.WriteAt(b, at)
	}
	l.files.writing.Lock()
	defer l.files.writing.Unlock()
	if free, ok := l.FreeBytes(); ok {
		size, err := w.file.Size()
		if err != nil {
			return 0, err
		}
		if need, kept := end-min(at, size), l.headroomBytes(); free-need < kept {
			return 0, fmt.Errorf("write %d bytes to a file in %s: %w: %d bytes are free, and %d are kept so that the log can grow and the replica can restart; free some space on that disk",
				need, l.dir, syscall.ENOSPC, free, kept)
		}
	}
	return w.file.WriteAt(b, at)
}

// describeError adds details for the operator: the directory of a damaged log, or the free and the needed space if the
// disk is full. The system reports errors of an open segment under its temporary name, which no longer exists, so
// describeError replaces that name with the directory.
func (l *Log) describeError(err error) error {
	if errors.Is(err, storage.ErrCorrupt) {
		return fmt.Errorf("%s: %w", l.dir, err)
	}
	if at, ok := errors.AsType[*fs.PathError](err); ok && filepath.Ext(at.Path) == suffixTemp {
		err = &fs.PathError{Op: at.Op, Path: l.dir, Err: at.Err}
	}
	if !isFull(err) {
		return err
	}
	has := ""
	if free, ok := l.FreeBytes(); ok {
		has = fmt.Sprintf("%.1f MB are free, and ", float64(free)/(1<<20))
	}
	return fmt.Errorf("%w: %sthe next segment takes up to %.1f MB; what was synced is safe", err, has, float64(l.opts.SegmentBytes)/(1<<20))
}

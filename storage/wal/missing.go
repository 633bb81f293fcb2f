package wal

import (
	"errors"
	"io"
	"io/fs"
	"sync/atomic"
)

// Missing returns the path of a segment that has been deleted, replaced or overwritten, or "". newest says
// that it is the active segment, which has the states. Missing is safe for concurrent use, and delays no other method
// if the file system hangs. A replica calls it every second, so a type that wraps a Log should pass it on.
func (l *Log) Missing() (path string, newest bool) {
	l.compareSample()
	path = l.present.Missing()
	return path, path != "" && path == l.activePath()
}

// sample is the end of what the active segment had at a call of Missing. Records are never changed, so other bytes in that place
// show that an older copy has been written over the file, which keeps its identity then.
type sample struct {
	segment *segment
	end     int64
	data    [256]byte
}

// compareSample checks the previous sample, and takes a new one.
func (l *Log) compareSample() {
	l.mu.RLock()
	next := &sample{segment: l.active(), end: l.flushed}
	l.mu.RUnlock()
	if l.readSample(next) != nil {
		next = nil
	}
	last := l.sampled.Swap(next)
	if last == nil {
		return
	}
	again := sample{segment: last.segment, end: last.end}
	if l.readSample(&again) == nil && again != *last {
		l.present.Spoil(fileName(l.dir, last.segment.number, suffix))
	}
}

// readSample fills in the data of a sample. It leaves zeros where the file is too short.
func (l *Log) readSample(s *sample) error {
	f, err := l.openForReading(s.segment)
	if err != nil {
		return err
	}
	defer f.Close()
	size := min(s.end, int64(len(s.data)))
	if _, err = f.ReadAt(s.data[:size], s.end-size); errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (l *Log) activePath() string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return fileName(l.dir, l.active().number, suffix)
}

// displaced reports whether the directory lacks the active segment. It may then be gone, or belong to another log.
func (l *Log) displaced() bool { return l.present.Lacks(l.activePath()) }

// stat describes a file, if the files of the FS can do that.
func (l *Log) stat(path string) (fs.FileInfo, error) {
	f, err := l.opts.FS.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if f, ok := f.(interface{ Stat() (fs.FileInfo, error) }); ok {
		return f.Stat()
	}
	return nil, nil
}

// sharedFile is the active segment. Readers use the writer's open file, which works even if it has lost its name.
type sharedFile struct {
	File

	readers atomic.Int32 // -1 once the writer has closed it too
}

// Close closes the file if the caller is its last user.
func (f *sharedFile) Close() error {
	if f.readers.Add(-1) >= 0 {
		return nil
	}
	return f.File.Close()
}

// openForReading opens a segment.
func (l *Log) openForReading(s *segment) (File, error) {
	l.mu.RLock()
	if s == l.active() && !l.closed {
		defer l.mu.RUnlock()
		l.file.readers.Add(1)
		return l.file, nil
	}
	l.mu.RUnlock()
	return l.opts.FS.Open(fileName(l.dir, s.number, suffix))
}

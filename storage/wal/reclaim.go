package wal

import "time"

// A file system frees a removed file in one transaction, which blocks all syncs. On ext4 with discard, that takes a
// second per gigabyte. The log therefore keeps a large file open while it removes the name, and then frees the space in
// steps. It does so only if the system confirms that nobody else uses the file.
const (
	freeStepBytes = 4 << 20 // freed at a time
	freeStepPause = 40 * time.Millisecond
)

// removedFile is an open file that can tell whether truncating it would affect anybody. Only the files of [OS] on Linux
// can. All others are removed in one step.
type removedFile interface {
	File

	// unshared reports whether the file has no name left and is open nowhere else, in this process or another.
	unshared() bool
}

// openIfLarge opens a file that is about to be removed, or returns nil if it will not be freed in steps.
func (l *Log) openIfLarge(path string) removedFile {
	f, err := l.opts.FS.OpenReadWrite(path)
	if err != nil {
		return nil
	}
	if large, ok := f.(removedFile); ok {
		if size, err := f.Size(); err == nil && size > freeStepBytes {
			return large
		}
	}
	_ = f.Close()
	return nil
}

// free closes a removed file. If the removal is durable, a new goroutine first frees the file in steps.
func (l *Log) free(f removedFile, durable bool) {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	if !durable || l.files.closed {
		_ = f.Close()
		return
	}
	l.files.freeing.Go(func() { l.freeInSteps(f) })
}

// freeInSteps truncates a file step by step, and closes it. If the file is shared, it is left unchanged, and the system
// frees it when its last user closes it.
func (l *Log) freeInSteps(f removedFile) {
	defer f.Close()
	size, err := f.Size()
	for size -= freeStepBytes; err == nil && size > 0; size -= freeStepBytes {
		select {
		case <-l.files.closing:
			return
		case <-time.After(freeStepPause):
		}
		if !f.unshared() {
			return
		}
		err = f.Truncate(size)
	}
}

// cachedSegments is the number of the newest segments that stay in the page cache, for replicas that lag a little.
const cachedSegments = 2

// cachedFile is a file of [OS] on Linux.
type cachedFile interface{ uncache() }

// uncache advises the system to free the memory that caches a durable segment. The log would otherwise displace the
// application's data, and each write would need pages that the system must first reclaim. A failure only costs time.
func (l *Log) uncache(s *segment) {
	f, err := l.opts.FS.Open(fileName(l.dir, s.number, suffix))
	if err != nil {
		return
	}
	defer f.Close()
	if f, ok := f.(cachedFile); ok {
		f.uncache()
	}
}

package wal

import "time"

// A file system frees a removed file in one transaction, and no sync returns before that is done. On ext4 with discard,
// that takes a second for a gigabyte. So the log keeps a long file open while it removes the name, and then frees the
// space in steps, provided that the system can tell that nobody else sees the file.
const (
	shortenBytes = 4 << 20 // freed at a time
	shortenRest  = 40 * time.Millisecond
)

// removedFile is an open file that can tell whether truncating it would affect anybody. Only the files of [OS] on Linux
// can. All others are removed in one step.
type removedFile interface {
	File

	// unseen reports whether the file has no name left and is open nowhere else, in this process or another.
	unseen() bool
}

// openIfLong opens a file that is about to be removed, or returns nil if it will not be freed in steps.
func (l *Log) openIfLong(path string) removedFile {
	f, err := l.opts.FS.OpenReadWrite(path)
	if err != nil {
		return nil
	}
	if long, ok := f.(removedFile); ok {
		if size, err := f.Size(); err == nil && size > shortenBytes {
			return long
		}
	}
	_ = f.Close()
	return nil
}

// free closes a file, after freeing it in another goroutine if the removal of its name is durable.
func (l *Log) free(f removedFile, durable bool) {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	if !durable || l.files.closed {
		_ = f.Close()
		return
	}
	l.files.freeing.Go(func() { l.shorten(f) })
}

// shorten frees a file step by step, and closes it. If anybody else can see the file, shorten leaves it unchanged, and
// the system frees it after its last user.
func (l *Log) shorten(f removedFile) {
	defer f.Close()
	size, err := f.Size()
	for size -= shortenBytes; err == nil && size > 0; size -= shortenBytes {
		select {
		case <-l.files.closing:
			return
		case <-time.After(shortenRest):
		}
		if !f.unseen() {
			return
		}
		err = f.Truncate(size)
	}
}

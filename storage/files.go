package storage

import (
	"errors"
	"fmt"
	"io"
)

// Files may be implemented by a Log that also keeps whole files, for what is too long for a record, such as the state
// of an application. Any number of goroutines may call its methods, at the same time as those of the log. An error of a
// file, a full disk for instance, does not break the log. After the log's Close the error is [ErrClosed].
//
// A failed sync is permanent, because a second one may succeed without writing what the first one lost (spec R3). If it
// is the sync of a file, that file can only be read, removed or replaced. If it is a sync of the names, all later
// changes may fail with [ErrBroken] until the log is opened again.
type Files interface {
	// CreateFile begins a file. Its content and its name are durable together, once Commit has returned nil. Until then
	// the name belongs to the file that had it before, if there is one. Names are those that [CheckFileName] accepts.
	CreateFile(name string) (NewFile, error)

	// OpenFile opens a committed file for reading. It can be read until its Close, even if it is removed or replaced
	// meanwhile. If there is none, errors.Is(err, fs.ErrNotExist).
	OpenFile(name string) (File, error)

	// OpenWritable opens a committed file for writing in place, and creates an empty one if there is none. Only one
	// WritableFile may be open for a name.
	OpenWritable(name string) (WritableFile, error)

	// RenameFile gives a committed file another name, durably and in one step. It replaces a file that has that name.
	RenameFile(from, to string) error

	// RemoveFile removes a committed file. Removing one that is not there does nothing.
	RemoveFile(name string) error

	// FileNames returns the names of the committed files, sorted.
	FileNames() ([]string, error)
}

// NewFile is a file that is being written, by one goroutine at a time.
type NewFile interface {
	io.Writer

	// Commit makes the file durable under its name. It fails if an earlier Write or Commit has failed.
	Commit() error

	// Close discards the file if it was not committed. Every file must be closed.
	Close() error
}

// File is a committed file.
type File interface {
	io.ReaderAt
	io.Closer

	// Size returns the length in bytes, as it was when the file was opened.
	Size() int64
}

// WritableFile is a file that is written in any order. After a crash it has what was written before the last Sync, and
// any part of what was written since. Gaps read as zeros.
type WritableFile interface {
	File
	io.WriterAt

	// Sync makes durable what was written. Once it has failed, WriteAt and Sync fail, and so do OpenWritable and
	// RenameFile for this file.
	Sync() error
}

// FileNameMax is the length of the longest name of a file.
const FileNameMax = 64

// ErrFileName is returned for what is no name of a file.
var ErrFileName = errors.New("storage: not a name for a file")

// CheckFileName returns an error that wraps ErrFileName unless name has 1 to FileNameMax characters, all of them a to
// z, 0 to 9 or hyphens. So every system can have it, and it names nothing in another folder.
func CheckFileName(name string) error {
	ok := 0 < len(name) && len(name) <= FileNameMax
	for _, c := range []byte(name) {
		ok = ok && (c == '-' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z')
	}
	if !ok {
		return fmt.Errorf("%w: %.80q", ErrFileName, name)
	}
	return nil
}

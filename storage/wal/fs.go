package wal

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/storage"
)

// FS is the file system interface that the log uses. It follows the interface of the same name in pebble's vfs package,
// so that tests can adapt pebble's file systems. Names are paths as package filepath makes them. Errors for missing
// files satisfy errors.Is(err, fs.ErrNotExist).
//
// An FS may also have the following method, which returns how many bytes can still be written to the disk of a
// directory. Without it, the log cannot keep files from using the space that it needs itself. [OS] has it on Linux,
// macOS, FreeBSD and Windows.
//
//	FreeBytes(dir string) (free int64, known bool)
type FS interface {
	// Create makes an empty file for reading and writing. It replaces an existing one.
	Create(name string) (File, error)
	// Open opens a file for reading.
	Open(name string) (File, error)
	// OpenReadWrite opens a file for reading and writing.
	OpenReadWrite(name string) (File, error)
	// OpenDir opens a directory, only to call Sync on it.
	OpenDir(name string) (File, error)
	// Remove deletes a file. It is durable once the directory is synced.
	Remove(name string) error
	// Rename gives a file another name. It is durable once the directory is synced.
	Rename(oldname, newname string) error
	// MkdirAll makes a directory and its missing parents.
	MkdirAll(dir string, perm os.FileMode) error
	// List returns the names in a directory, relative to it.
	List(dir string) ([]string, error)
	// Lock locks a file, which it creates if necessary, at most until the process ends. If the file is locked already,
	// the error is storage.ErrLocked.
	Lock(name string) (io.Closer, error)
}

// File is an open file of an FS. ReadAt may run at the same time as any other method except Close.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Size returns the length in bytes.
	Size() (int64, error)
	// Preallocate allocates space that reads as zeros. It may do nothing.
	Preallocate(offset, length int64) error
	// Truncate frees the space after size. It may do nothing.
	Truncate(size int64) error
	// Sync makes content and metadata durable.
	Sync() error
	// SyncData makes content durable, and the metadata needed to read it.
	SyncData() error
}

// OS is the file system of the operating system. If a file to be opened is not regular, such as a named pipe, the error
// matches storage.ErrCorrupt.
var OS FS = osFS{}

type osFS struct{}

const filePerm = 0o600 // only the owner may read the log

func (osFS) Create(name string) (File, error) {
	return asFile(openFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC))
}

func (osFS) OpenDir(name string) (File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	return osDir{osFile{f}}, nil
}

func (osFS) Open(name string) (File, error)              { return openRegular(name, os.O_RDONLY) }
func (osFS) OpenReadWrite(name string) (File, error)     { return openRegular(name, os.O_RDWR) }
func (osFS) Remove(name string) error                    { return os.Remove(name) }
func (osFS) Rename(oldname, newname string) error        { return os.Rename(oldname, newname) }
func (osFS) MkdirAll(dir string, perm os.FileMode) error { return os.MkdirAll(dir, perm) }

// errIrregular is the error for a pipe, a device, a socket or a directory in the place of a file. It counts as damage.
var errIrregular error = irregularError{}

type irregularError struct{}

func (irregularError) Error() string { return "not a regular file" }
func (irregularError) Unwrap() error { return storage.ErrCorrupt }

// openRegular opens only a regular file. Anybody may have supplied the directory, and opening a pipe waits for a writer.
func openRegular(name string, flag int) (File, error) {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, &fs.PathError{Op: "open", Path: name, Err: errIrregular}
	}
	return asFile(openFile(name, flag))
}

func (osFS) Lock(name string) (io.Closer, error) {
	for {
		l, err := lock(name)
		if !errors.Is(err, storage.ErrLocked) {
			return l, err
		}
		if open, checkErr := isLocked(name); open || checkErr != nil {
			return nil, err
		}
		// The lock was held only briefly, by InUse. Retry, so that InUse never prevents a replica from starting.
	}
}

// InUse reports whether a process has the log in dir open. It changes nothing and does not prevent anyone from opening
// the log.
func InUse(dir string) (bool, error) {
	open, err := isLocked(filepath.Join(dir, lockName))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return open, err
}

func (osFS) List(dir string) ([]string, error) {
	found, err := os.ReadDir(dir)
	names := make([]string, len(found))
	for i, f := range found {
		names[i] = f.Name()
	}
	return names, err
}

// osFile adds methods that os.File lacks.
type osFile struct{ *os.File }

// asFile converts the result of opening a file. On an error it returns a nil File, not a File that holds a nil
// *os.File.
func asFile(f *os.File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// osDir is an open directory.
type osDir struct{ osFile }

func (f osDir) Sync() error { return syncOpenDir(f.File) }

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f osFile) Preallocate(offset, length int64) error { return preallocate(f.File, offset, length) }
func (f osFile) SyncData() error                        { return syncData(f.File) }

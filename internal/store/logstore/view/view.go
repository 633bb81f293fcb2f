// Package view gives tools read-only access to the snapshots and other files beside a log, without opening the log.
package view

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Files is a read-only storage.Files of the files beside a log. It takes no lock. It holds all files open, so it does
// not change when a running replica removes them.
type Files map[string]viewedFile

// viewedFile is an open file, or the reason why it could not be opened.
type viewedFile struct {
	wal.File

	size int64
	err  error
}

func (f viewedFile) Size() int64 { return f.size }

// Close does nothing, because the view owns the file.
func (viewedFile) Close() error { return nil }

// viewAttempts bounds how often a view is taken while a replica changes the directory. The last one is used as it is.
const viewAttempts = 10

// Open returns a view of the files of the log in a directory. The caller closes it.
func Open(fsys wal.FS, logDir string) (Files, error) {
	dir := filepath.Join(logDir, "files")
	for attempt := 1; ; attempt++ {
		before, err := fileNames(fsys, dir)
		if err != nil {
			return nil, err
		}
		v := make(Files)
		for _, name := range before {
			v[name] = viewFile(fsys, filepath.Join(dir, name))
		}
		if after, _ := fileNames(fsys, dir); slices.Equal(before, after) || attempt == viewAttempts {
			return v, nil
		}
		v.Close()
	}
}

// fileNames lists the committed files in a directory, which does not exist before the first one.
func fileNames(fsys wal.FS, dir string) ([]string, error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool { return storage.CheckFileName(name) != nil }), err
}

func viewFile(fsys wal.FS, path string) (f viewedFile) {
	if f.File, f.err = fsys.Open(path); f.err == nil {
		f.size, f.err = f.File.Size()
	}
	return f
}

// Close closes all files.
func (v Files) Close() {
	for _, f := range v {
		if f.File != nil {
			_ = f.File.Close() // it was only read
		}
	}
}

// OpenFile implements storage.Files.
func (v Files) OpenFile(name string) (storage.File, error) {
	f, ok := v[name]
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return f, f.err
}

// FileNames implements storage.Files.
func (v Files) FileNames() ([]string, error) { return slices.Sorted(maps.Keys(v)), nil }

var errReadOnly = errors.New("the files are opened for reading only")

// CreateFile always fails.
func (Files) CreateFile(string) (storage.NewFile, error) { return nil, errReadOnly }

// OpenWritable always fails.
func (Files) OpenWritable(string) (storage.WritableFile, error) { return nil, errReadOnly }

// RenameFile always fails.
func (Files) RenameFile(string, string) error { return errReadOnly }

// RemoveFile always fails.
func (Files) RemoveFile(string) error { return errReadOnly }

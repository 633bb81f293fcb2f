package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/internal/base/durable"
)

// File is a file that appears under its name only when it is complete and durable. Only its owner may read it.
type File struct {
	temp    *os.File
	path    string
	replace bool
	stream  *os.File // takes the place of path after Spool
}

// Create begins a file beside path. Unless replace is set, Create and Commit fail with fs.ErrExist if path exists. The
// caller must call Close.
func Create(path string, replace bool) (*File, error) {
	switch info, err := os.Lstat(path); {
	case err == nil && !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file; name a new file", path)
	case err == nil && !replace:
		return nil, &fs.PathError{Op: "create", Path: path, Err: fs.ErrExist}
	}
	temp, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.tmp")
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, &fs.PathError{Op: "create", Path: path, Err: e.Err}
	}
	return &File{temp: temp, path: path, replace: replace}, err
}

// Spool begins a file in dir, or in the temporary directory if dir is empty, which Commit copies to stream. Writing to
// a pipe directly would rule out Reset, so one faulty member could make each download fail. The caller must call Close.
func Spool(dir string, stream *os.File) (*File, error) {
	temp, err := os.CreateTemp(dir, "twothirds-backup.*.tmp")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(temp.Name()) // so that a killed process leaves no data behind; on Windows, only Close can remove it
	return &File{temp: temp, stream: stream}, nil
}

// Write implements io.Writer.
func (f *File) Write(b []byte) (int, error) { return f.temp.Write(b) }

// Reset discards what has been written.
func (f *File) Reset() error {
	_, err := f.temp.Seek(0, 0)
	return errors.Join(err, f.temp.Truncate(0))
}

// Commit syncs the file and gives it its name, or copies it to its stream.
func (f *File) Commit() error {
	if f.stream != nil {
		return f.send()
	}
	return durable.Commit(f.temp, f.path, f.replace)
}

// send copies the file to the stream, and syncs that if it is a regular file.
func (f *File) send() error {
	if _, err := f.temp.Seek(0, io.SeekStart); err != nil {
		return err
	}
	if _, err := io.Copy(f.stream, f.temp); err != nil {
		return err
	}
	if info, err := f.stream.Stat(); err != nil || !info.Mode().IsRegular() {
		return err
	}
	return f.stream.Sync()
}

// Close removes the file unless it was committed.
func (f *File) Close() {
	_ = f.temp.Close() // Commit has reported what matters
	_ = os.Remove(f.temp.Name())
}

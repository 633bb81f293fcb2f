// Package durable creates and replaces files atomically, so that they survive a power failure. A file appears under its
// name only when it is complete, and both the file and its name are on disk when a function returns nil.
package durable

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Create writes a new file, whose mode is perm less the umask. If path exists, the error matches fs.ErrExist.
func Create(path string, data []byte, perm fs.FileMode) error {
	if err := checkAbsent(path); err != nil {
		return err
	}
	return write(path, data, perm, false)
}

// Replace creates or replaces a file. Its mode is perm whatever the umask is, because other users may rely on it.
func Replace(path string, data []byte, perm fs.FileMode) error { return write(path, data, perm, true) }

func write(path string, data []byte, perm fs.FileMode, replace bool) error {
	temp, err := os.OpenFile(dirOf(path)+"."+rand.Text()+".tmp", os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return &fs.PathError{Op: "open", Path: path, Err: errors.Unwrap(err)}
	}
	defer os.Remove(temp.Name())
	_, err = temp.Write(data)
	if err == nil && replace {
		err = temp.Chmod(perm)
	}
	if err != nil {
		_ = temp.Close()
		return &fs.PathError{Op: "write", Path: path, Err: errors.Unwrap(err)}
	}
	return Commit(temp, path, replace)
}

// Commit closes a complete temporary file, which is in the directory of path, and moves it there. Unless replace is
// set, it fails with fs.ErrExist if path exists. After an error, the caller removes the temporary file.
func Commit(temp *os.File, path string, replace bool) error {
	if err := errors.Join(fsync(temp), temp.Close()); err != nil {
		return err
	}
	move := renameExclusive
	if replace {
		move = os.Rename
	}
	if err := move(temp.Name(), path); err != nil {
		return err
	}
	return Sync(dirOf(path))
}

// renameExclusive prefers a link, which fails if the name is taken, but not all file systems have links.
func renameExclusive(from, to string) error {
	if os.Link(from, to) == nil {
		return os.Remove(from)
	}
	if err := checkAbsent(to); err != nil {
		return err
	}
	return os.Rename(from, to)
}

func checkAbsent(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return &fs.PathError{Op: "create", Path: path, Err: fs.ErrExist}
	}
	return nil
}

// dirOf returns the directory of a file as a prefix. filepath.Dir would drop a symbolic link that ".." follows.
func dirOf(path string) string {
	dir, _ := filepath.Split(path)
	if dir == "" {
		return "./"
	}
	return dir
}

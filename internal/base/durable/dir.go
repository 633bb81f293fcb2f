package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// fsync is a variable so that tests can see what has reached the disk.
var fsync = (*os.File).Sync

// Sync makes the names in a directory, or the content of a file, durable. It does nothing where that is impossible: on
// Windows, on a file system that lacks the call, and in a directory that this user may not read.
func Sync(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	f, err := os.Open(path)
	if err == nil {
		err = errors.Join(fsync(f), f.Close())
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}

// SyncTree makes a directory durable, with its name and all that is in it.
func SyncTree(dir string) error {
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return Sync(path)
	})
	if err != nil {
		return err
	}
	return syncParent(dir)
}

// RenameDir gives a complete directory its name.
func RenameDir(from, to string) error {
	if err := SyncTree(from); err != nil {
		return err
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncParent(to)
}

// Mkdir is like os.Mkdir, and makes the directory durable.
func Mkdir(dir string, perm fs.FileMode) error {
	if err := os.Mkdir(dir, perm); err != nil {
		return err
	}
	return syncParent(dir)
}

// MkdirAll is like os.MkdirAll, and makes each new directory durable.
func MkdirAll(dir string, perm fs.FileMode) error {
	var missing []string
	for path := filepath.Clean(dir); path != filepath.Dir(path) && checkAbsent(path) == nil; path = filepath.Dir(path) {
		missing = append(missing, path)
	}
	if err := os.MkdirAll(dir, perm); err != nil {
		return err
	}
	for _, path := range missing {
		if err := syncParent(path); err != nil {
			return err
		}
	}
	return nil
}

func syncParent(dir string) error { return Sync(filepath.Join(dir, "..")) }

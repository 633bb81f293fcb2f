// Package presence notices that a file in use has been deleted or replaced (ADR 144). Writes to an open file succeed
// even then, so only a look at its path shows that a restart would not find it.
package presence

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// Pin returns a path to an existing directory that a change of the working directory does not affect. It returns dir
// itself if the process may not enter the parents of its working directory.
func Pin(dir string) string {
	absolute, _ := filepath.Abs(dir) // it is empty after an error
	if _, err := os.Stat(absolute); err != nil {
		return dir
	}
	return absolute
}

// Set holds the files that their owner expects at their paths. Its methods are safe for concurrent use, and none waits
// for the file system on behalf of another.
type Set struct {
	// Stat describes the file at a path. Unless the description is from package os, only deletions are noticed.
	Stat func(path string) (fs.FileInfo, error)

	files sync.Map // from a path to its *fs.FileInfo, which is nil after Spoil
}

// Add expects the file that is at a path now.
func (s *Set) Add(path string) {
	info, err := s.Stat(path)
	if err != nil || !os.SameFile(info, info) { // on Windows, the first comparison reads the file's identity
		info = nil
	}
	s.files.Store(path, &info)
}

// Spoil has an expected file count as replaced, although it is still at its path.
func (s *Set) Spoil(path string) {
	if expected, ok := s.files.Load(path); ok {
		s.files.CompareAndSwap(path, expected, (*fs.FileInfo)(nil))
	}
}

// Forget must be called before the owner removes or renames a file.
func (s *Set) Forget(path string) { s.files.Delete(path) }

// Clear forgets all files.
func (s *Set) Clear() { s.files.Clear() }

// Lacks reports whether an expected file is no longer at its path. A lack of descriptors or a failing disk is no loss.
func (s *Set) Lacks(path string) bool {
	expected, _ := s.files.Load(path)
	found, err := s.Stat(path)
	if still, ok := s.files.Load(path); !ok || still != expected {
		return false
	}
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	}
	info := expected.(*fs.FileInfo)
	return info == nil || *info != nil && !os.SameFile(*info, found)
}

// Missing returns the last of the paths, in lexical order, that lack their files, or "".
func (s *Set) Missing() (last string) {
	for key := range s.files.Range {
		if path := key.(string); path > last && s.Lacks(path) {
			last = path
		}
	}
	return last
}

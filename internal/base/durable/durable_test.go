//go:build unix

package durable

import (
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// disk holds what a power failure would leave of the working directory: each inode as it was at its last sync.
type disk struct {
	content map[uint64]string
	names   map[uint64]map[string]uint64
}

func inode(t *testing.T, path string) uint64 {
	info, err := os.Stat(path)
	require.NoError(t, err)
	return info.Sys().(*syscall.Stat_t).Ino
}

func newDisk(t *testing.T) *disk {
	t.Chdir(t.TempDir())
	t.Cleanup(func() { fsync = (*os.File).Sync })
	d := &disk{make(map[uint64]string), make(map[uint64]map[string]uint64)}
	fsync = func(f *os.File) error {
		id := inode(t, f.Name()) // this fails if the file was renamed before its sync
		content, _ := os.ReadFile(f.Name())
		entries, _ := os.ReadDir(f.Name())
		d.content[id] = string(content)
		d.names[id] = make(map[string]uint64)
		for _, e := range entries {
			d.names[id][e.Name()] = inode(t, f.Name()+"/"+e.Name())
		}
		return nil
	}
	return d
}

func (d *disk) read(t *testing.T, path string) string {
	id := inode(t, ".")
	for name := range strings.SplitSeq(path, "/") {
		id = d.names[id][name]
	}
	return d.content[id]
}

func TestFilesSurviveAPowerFailure(t *testing.T) {
	d := newDisk(t)
	require.NoError(t, MkdirAll("a/b", 0o700))
	require.NoError(t, Mkdir("a/b/c/", 0o700))

	require.NoError(t, Create("a/b/c/file", []byte("old"), 0o600))
	require.Equal(t, "old", d.read(t, "a/b/c/file"))

	require.NoError(t, Replace("a/b/c/file", []byte("new"), 0o600))
	require.Equal(t, "new", d.read(t, "a/b/c/file"))
}

func TestRenamedDirectorySurvivesAPowerFailure(t *testing.T) {
	d := newDisk(t)
	require.NoError(t, os.MkdirAll("temp/a", 0o700))
	require.NoError(t, os.WriteFile("temp/a/file", []byte("text"), 0o600))

	require.NoError(t, RenameDir("temp", "net"))
	require.Equal(t, "text", d.read(t, "net/a/file"))
}

func TestFailedWriteChangesNothing(t *testing.T) {
	d := newDisk(t)
	require.NoError(t, Create("file", []byte("old"), 0o600))
	working := fsync

	require.ErrorIs(t, Create("file", nil, 0o600), fs.ErrExist)
	fsync = func(*os.File) error { return syscall.EIO }
	require.ErrorIs(t, Replace("file", nil, 0o600), syscall.EIO)
	require.ErrorIs(t, Create("other", nil, 0o600), syscall.EIO)
	require.ErrorIs(t, Sync("."), syscall.EIO)

	fsync = working
	require.NoError(t, Sync("."))
	require.Equal(t, "old", d.read(t, "file"))
	require.Len(t, d.names[inode(t, ".")], 1)
}

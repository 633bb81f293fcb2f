package wal

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

// freedFS records how many bytes each truncation frees.
type freedFS struct {
	FS

	mu    sync.Mutex
	steps []int64
}

type freedFile struct {
	File
	fs *freedFS
}

func (f *freedFS) OpenReadWrite(name string) (File, error) {
	file, err := f.FS.OpenReadWrite(name)
	return &freedFile{file, f}, err
}

func (f *freedFile) unshared() bool { return f.File.(removedFile).unshared() }

func (f *freedFile) Truncate(size int64) error {
	before, err := f.Size()
	if err != nil {
		return err
	}
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.fs.steps = append(f.fs.steps, before-size)
	return f.File.Truncate(size)
}

func (f *freedFS) taken() []int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.steps)
}

// withLargeFile runs f with a log on the disk that has a file of 2.5 steps, in virtual time.
func withLargeFile(t *testing.T, f func(t *testing.T, log *Log, disk *freedFS, content string)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		disk := &freedFS{FS: osFS{}}
		log, err := Create(dir, Options{FS: disk})
		require.NoError(t, err)
		content := strings.Repeat("0123456789abcdef", 5*freeStepBytes/2/16)
		require.NoError(t, replaceFile(log, content))
		f(t, log, disk, content)
	})
}

// A large file disappears from the directory as soon as it is removed, and its space is freed in steps.
func TestLargeFileIsFreedInSteps(t *testing.T) {
	withLargeFile(t, func(t *testing.T, log *Log, disk *freedFS, _ string) {
		require.NoError(t, log.RemoveFile("file"))
		names, err := log.FileNames()
		require.NoError(t, err)
		require.Empty(t, names)
		require.Empty(t, disk.taken(), "syncs come first")
		synctest.Sleep(time.Second)
		require.Equal(t, []int64{freeStepBytes, freeStepBytes}, disk.taken())
		all, err := log.listFiles()
		require.NoError(t, err)
		require.Empty(t, all)
		require.NoError(t, log.Close())
	})
}

// A reader that has the file open when it is removed reads it to the end.
func TestRemovedFileStaysReadable(t *testing.T) {
	withLargeFile(t, func(t *testing.T, log *Log, disk *freedFS, content string) {
		f, err := log.OpenFile("file")
		require.NoError(t, err)
		require.NoError(t, log.RemoveFile("file"))
		time.Sleep(time.Second)
		got := make([]byte, f.Size())
		_, err = f.ReadAt(got, 0)
		require.NoError(t, err)
		require.Equal(t, content, string(got))
		require.NoError(t, f.Close())
		require.NoError(t, log.Close())
		require.Empty(t, disk.taken())
	})
}

// Close does not wait for the remaining steps. It frees the rest of a removed file at once.
func TestCloseFreesTheRest(t *testing.T) {
	withLargeFile(t, func(t *testing.T, log *Log, disk *freedFS, _ string) {
		require.NoError(t, log.RemoveFile("file"))
		began := time.Now()
		require.NoError(t, log.Close())
		require.Zero(t, time.Since(began))
		require.Empty(t, disk.taken())
		all, err := log.listFiles()
		require.NoError(t, err)
		require.Empty(t, all)
	})
}

// Removing a file does not affect a backup, whether that is a hard link or a copy in progress that bypasses the log.
func TestRemovalKeepsBackups(t *testing.T) {
	backup := filepath.Join(t.TempDir(), "backup")
	for _, linked := range []bool{true, false} {
		withLargeFile(t, func(t *testing.T, log *Log, disk *freedFS, content string) {
			var f *os.File
			var err error
			if linked {
				err = os.Link(log.filePath("file"), backup)
			} else {
				f, err = os.Open(log.filePath("file"))
			}
			require.NoError(t, err)
			require.NoError(t, log.RemoveFile("file"))
			time.Sleep(time.Second)
			require.Empty(t, disk.taken())
			if linked {
				f, err = os.Open(backup)
				require.NoError(t, err)
			}
			got, err := io.ReadAll(f)
			require.NoError(t, err)
			require.Equal(t, content, string(got))
			require.NoError(t, f.Close())
			require.NoError(t, log.Close())
		})
	}
}

// On the real file system too, a write is refused if it would use the log's headroom.
func TestRealFreeSpace(t *testing.T) {
	log, err := Create(t.TempDir(), Options{})
	require.NoError(t, err)
	free, known := log.FreeBytes()
	require.True(t, known)
	f, err := log.OpenWritable("file")
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{1}, 2*free)
	require.ErrorContains(t, err, "are kept so that the log can grow")
	require.NoError(t, f.Close())
	require.NoError(t, log.Close())
}

// uncachedFS records the files that leave the page cache.
type uncachedFS struct {
	FS
	names []string
}

type uncachedFile struct {
	File
	record func()
}

func (f *uncachedFS) Open(name string) (File, error) {
	file, err := f.FS.Open(name)
	return uncachedFile{file, func() { f.names = append(f.names, name) }}, err
}

func (f uncachedFile) uncache() {
	f.File.(cachedFile).uncache()
	f.record()
}

func TestOnlyTheNewestSegmentsStayCached(t *testing.T) {
	dir, fsys := t.TempDir(), &uncachedFS{FS: OS}
	log, err := Create(dir, Options{FS: fsys, SegmentBytes: 1 << 16})
	require.NoError(t, err)
	for i := range uint64(4) {
		require.NoError(t, log.Write([]storage.Record{{Index: i + 1, Data: make([]byte, 1<<15)}}))
	}
	require.Len(t, log.segments, 4)
	require.Equal(t, []string{fileName(dir, 1, suffix), fileName(dir, 2, suffix)}, fsys.names)
	require.NoError(t, log.Close())
}

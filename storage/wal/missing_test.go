//go:build unix

package wal

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

// linkedLog returns a log of three segments in base/link/log, where link leads to base/real.
func linkedLog(t *testing.T) (log *Log, base string) {
	base = t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(base, "real"), dirPerm))
	require.NoError(t, os.Symlink("real", filepath.Join(base, "link")))
	log, err := Create(filepath.Join(base, "link", "log"), Options{SegmentBytes: smallSegment})
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	for len(log.Parts()) < 3 {
		appendEntries(t, log, 1)
	}
	return log, base
}

func appendEntries(t *testing.T, log *Log, n int) {
	for range n {
		require.NoError(t, log.Write([]storage.Record{{Index: log.Last() + 1, Data: make([]byte, 100)}}))
	}
	require.NoError(t, log.Sync())
}

func requireMissing(t *testing.T, log *Log, segment uint64, newest bool) {
	t.Helper()
	path, isNewest := log.Missing()
	require.Equal(t, fileName(log.dir, segment, suffix), path)
	require.Equal(t, newest, isNewest)
}

func requireNoneMissing(t *testing.T, log *Log) {
	t.Helper()
	path, _ := log.Missing()
	require.Empty(t, path)
}

func must(t *testing.T, errs ...error) {
	for _, err := range errs {
		require.NoError(t, err)
	}
}

// replaceByCopy gives a file another identity and the same content.
func replaceByCopy(t *testing.T, path string) {
	b, err := os.ReadFile(path)
	must(t, err, os.WriteFile(path+".new", b, filePerm), os.Rename(path+".new", path))
}

// A log that has lost its active segment says so at the first look, goes on, and changes no segment at its path.
func TestLogGoesOnWithoutItsDirectory(t *testing.T) {
	const dir = "real/log"
	active := fileName(dir, 3, suffix)
	for name, lose := range map[string]func(t *testing.T){
		"deleted":    func(t *testing.T) { must(t, os.RemoveAll(dir)) },
		"made again": func(t *testing.T) { must(t, os.RemoveAll(dir), os.Mkdir(dir, dirPerm)) },
		"emptied": func(t *testing.T) {
			must(t, os.Remove(fileName(dir, 1, suffix)), os.Remove(fileName(dir, 2, suffix)), os.Remove(active))
		},
		"renamed":            func(t *testing.T) { must(t, os.Rename(dir, "away")) },
		"replaced by a copy": func(t *testing.T) { must(t, os.Rename(dir, "away"), os.CopyFS(dir, os.DirFS("away"))) },
		"parent renamed":     func(t *testing.T) { must(t, os.Rename("real", "away")) },
		"parent is a file":   func(t *testing.T) { must(t, os.Remove("link"), os.WriteFile("link", nil, filePerm)) },
		"link leads to a copy": func(t *testing.T) {
			must(t, os.CopyFS("other", os.DirFS("real")), os.Remove("link"), os.Symlink("other", "link"))
		},
		"segment deleted":  func(t *testing.T) { must(t, os.Remove(active)) },
		"segment replaced": func(t *testing.T) { replaceByCopy(t, active) },
	} {
		t.Run(name, func(t *testing.T) {
			log, base := linkedLog(t)
			t.Chdir(base)
			first := log.Last()
			lose(t)
			requireMissing(t, log, 3, true)
			before, _ := listSegments(OS, log.dir)

			appendEntries(t, log, 200) // enough for six segments
			require.NoError(t, log.Truncate(log.Last()))
			_ = replaceFile(log, "a snapshot") // its failure does not break the log
			appendEntries(t, log, 1)

			found, err := log.Heads(first, log.Last(), 100)
			require.NoError(t, err)
			require.Len(t, found, 202)
			requireMissing(t, log, 3, true)
			require.NoError(t, log.Close())
			after, _ := listSegments(OS, log.dir)
			require.Equal(t, before, after)
		})
	}
}

func TestDeletedSegmentGrowsWithinABound(t *testing.T) {
	log, _ := linkedLog(t)
	require.NoError(t, os.RemoveAll(log.dir))
	var err error
	for i := 0; err == nil && i < 1000; i++ {
		err = log.Write([]storage.Record{{Index: log.Last() + 1, Data: make([]byte, 100)}})
	}
	require.ErrorIs(t, err, storage.ErrBroken)
	require.ErrorContains(t, err, "deleted or replaced")
	require.InDelta(t, displacedSegments*smallSegment, log.Parts()[2].Bytes, smallSegment)
}

func TestLogThatIsMovedBackIsWhole(t *testing.T) {
	log, base := linkedLog(t)
	away := filepath.Join(base, "away")
	require.NoError(t, os.Rename(log.dir, away))
	appendEntries(t, log, 100)
	require.NoError(t, log.Truncate(log.Last()))
	require.NoError(t, os.Rename(away, log.dir))
	requireNoneMissing(t, log)
	appendEntries(t, log, 100)
	require.Greater(t, len(log.Parts()), 3)
	require.NoError(t, log.Close())

	again, err := Open(log.dir, Options{})
	require.NoError(t, err)
	defer again.Close()
	found, err := again.Heads(1, again.Last(), 100)
	require.NoError(t, err)
	require.Len(t, found, int(log.Last()))
}

func TestOlderSegmentIsMissingUntilItIsTruncated(t *testing.T) {
	created, _ := linkedLog(t)
	require.NoError(t, created.Close())
	log, err := Open(created.dir, Options{SegmentBytes: smallSegment})
	require.NoError(t, err)
	defer log.Close()

	require.NoError(t, os.Remove(fileName(log.dir, 1, suffix)))
	requireMissing(t, log, 1, false)
	replaceByCopy(t, fileName(log.dir, 2, suffix))
	requireMissing(t, log, 2, false)
	require.NoError(t, log.Truncate(log.Last()))
	requireNoneMissing(t, log)
}

func TestNothingIsMissingAfterTheLogsOwnWork(t *testing.T) {
	t.Chdir(t.TempDir())
	log, err := Create("log", Options{SegmentBytes: smallSegment})
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	stop := make(chan struct{})
	alarm := make(chan string)
	go func() {
		var path string
		for path == "" {
			select {
			case <-stop:
				alarm <- ""
				return
			default:
				path, _ = log.Missing()
				_, _ = log.Entries(log.Last()) // the race detector watches the shared file
			}
		}
		alarm <- path
	}()
	for range 10 {
		appendEntries(t, log, 40)
		require.NoError(t, log.Truncate(log.Last()))
	}
	require.NoError(t, log.Close())
	require.NoError(t, os.RemoveAll(log.dir))
	close(stop)
	require.Empty(t, <-alarm)
	requireNoneMissing(t, log)
	require.Greater(t, log.active().number, uint64(10))
}

// hangingFS blocks the next Open until release is closed.
type hangingFS struct {
	FS

	armed   chan struct{}
	release chan struct{}
}

func (h hangingFS) Open(name string) (File, error) {
	select {
	case h.armed <- struct{}{}:
		<-h.release
	default:
	}
	return h.FS.Open(name)
}

// The look that hangs is overtaken by the removal of its segment, which is no loss.
func TestLookThatHangsDelaysNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := hangingFS{newMemFS(), make(chan struct{}), make(chan struct{})}
		log, err := Create(dirName, Options{SegmentBytes: smallSegment, FS: fsys})
		require.NoError(t, err)
		go func() { <-fsys.armed }()
		synctest.Wait()
		alarm := make(chan string)
		go func() {
			path, _ := log.Missing()
			alarm <- path
		}()
		synctest.Wait()

		appendEntries(t, log, 100)
		require.NoError(t, log.Truncate(log.Last()))
		require.Len(t, log.Parts(), 1)
		close(fsys.release)
		require.Empty(t, <-alarm)
		require.NoError(t, log.Close())
	})
}

// An older copy that is written over the active segment keeps the file's identity, and is noticed all the same.
func TestOverwrittenSegmentIsMissing(t *testing.T) {
	log, err := Create(filepath.Join(t.TempDir(), "log"), Options{})
	require.NoError(t, err)
	defer log.Close()
	appendEntries(t, log, 2)
	old, err := os.ReadFile(log.activePath())
	require.NoError(t, err)
	requireNoneMissing(t, log)
	appendEntries(t, log, 2)
	requireNoneMissing(t, log)

	require.NoError(t, os.WriteFile(log.activePath(), old, filePerm))
	appendEntries(t, log, 5)

	requireMissing(t, log, 1, true)
	requireMissing(t, log, 1, true)
}

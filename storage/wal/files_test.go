package wal

import (
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/storage"
)

// replaceFile writes a file and commits it under the name "file".
func replaceFile(log storage.Files, content string) error {
	f, err := log.CreateFile("file")
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, content)
	return errors.Join(err, f.Commit(), f.Close())
}

func contentOf(log storage.Files) (string, error) {
	f, err := log.OpenFile("file")
	if err != nil {
		return "", err
	}
	b, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
	return string(b), errors.Join(err, f.Close())
}

// A power failure at any step of replacing a file leaves either the complete old file or the complete new one, and no
// other file. Once Commit has returned, it leaves the new one.
func TestCrashWhileFileIsReplaced(t *testing.T) {
	longtest.Slow(t)
	mem, crashes := newMemFS(), 0
	oldest, newest := "", ""
	check := func() {
		for _, percent := range []int{0, 50, 100} {
			crashes++
			rng := rand.New(rand.NewPCG(uint64(crashes), 0))
			left := memFS{mem.CrashClone(crashConfig{percent, rng})}
			log, err := Open(dirName, Options{FS: left})
			require.NoError(t, err)
			content, err := contentOf(log)
			require.NoError(t, err)
			require.Contains(t, []string{oldest, newest}, content)
			names, err := log.listFiles()
			require.NoError(t, err)
			require.Equal(t, []string{"file"}, names)
			require.NoError(t, log.Close())
		}
	}
	log, err := Create(dirName, Options{FS: mem})
	require.NoError(t, err)
	require.NoError(t, replaceFile(log, ""))
	log.opts.FS = &hookFS{FS: mem, hook: func(o op, _ string) error {
		if o != opRead {
			check()
		}
		return nil
	}}
	for _, content := range []string{"short", strings.Repeat("long ", 500_000), ""} {
		newest = content
		require.NoError(t, replaceFile(log, content))
		oldest = content
		check()
	}
	require.Greater(t, crashes, 50)
	require.NoError(t, log.Close())
}

// On a full disk only the new file fails. Existing files are unchanged, and the log can still be written.
func TestDiskFullOfFiles(t *testing.T) {
	for _, full := range []op{opCreate, opWrite, opSync, opRename} {
		failing := false
		mem := newMemFS()
		log, err := Create(dirName, Options{FS: &hookFS{FS: mem, hook: func(o op, _ string) error {
			if failing && o == full {
				return syscall.ENOSPC
			}
			return nil
		}}})
		require.NoError(t, err)
		require.NoError(t, replaceFile(log, "old"))
		failing = true
		require.ErrorIs(t, replaceFile(log, "new"), syscall.ENOSPC, full)
		failing = false
		content, err := contentOf(log)
		require.NoError(t, err)
		require.Equal(t, "old", content)
		names, err := log.listFiles()
		require.NoError(t, err)
		require.Equal(t, []string{"file"}, names, "what was not committed uses no space")
		require.NoError(t, log.Write(numbered(1, 1)))
		require.NoError(t, log.Sync())
		require.NoError(t, log.Close())
	}
}

// A large file is synced in steps, so a sync of the log waits for at most one step.
func TestLargeFileIsSyncedInSteps(t *testing.T) {
	infos := 0
	fs := &hookFS{newMemFS(), func(o op, name string) error {
		if o == opSync && strings.HasPrefix(name, "long") {
			infos++
		}
		return nil
	}}
	log, err := Create(dirName, Options{FS: fs})
	require.NoError(t, err)
	file, err := log.CreateFile("long")
	require.NoError(t, err)
	for range 40 {
		_, err := file.Write(make([]byte, 100_000))
		require.NoError(t, err)
	}
	require.Equal(t, 3, infos)
	require.NoError(t, file.Commit())
	require.NoError(t, file.Close())
	require.NoError(t, log.Close())
}

// A sync that fails in the middle of a large file fails its Commit too.
func TestFailedSyncInWrite(t *testing.T) {
	d := &memDisk{mem: newMemFS()}
	log, err := Create(dirName, d.options())
	require.NoError(t, err)
	file, err := log.CreateFile("long")
	require.NoError(t, err)
	d.FailSync(syscall.EIO)
	_, err = file.Write(make([]byte, fileSyncBytes))
	require.NoError(t, err)
	_, err = file.Write([]byte{1})
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, file.Commit(), syscall.EIO)
	require.NoError(t, errors.Join(file.Close(), log.Close()))
}

// The periodic sync of a large file does not make up for the failed sync of its Commit (spec R3).
func TestWriteAfterFailedCommit(t *testing.T) {
	d := &memDisk{mem: newMemFS()}
	log, err := Create(dirName, d.options())
	require.NoError(t, err)
	file, err := log.CreateFile("long")
	require.NoError(t, err)
	_, err = file.Write(make([]byte, fileSyncBytes))
	require.NoError(t, err)
	d.FailSync(syscall.EIO)
	require.ErrorIs(t, file.Commit(), syscall.EIO)

	_, err = file.Write([]byte{1})
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, file.Commit(), syscall.EIO)
	require.NoError(t, errors.Join(file.Close(), log.Close()))
}

// A file whose sync has failed stays unusable until it is really gone (spec R3).
func TestFailedFileUntilItIsGone(t *testing.T) {
	mem, failing := newMemFS(), op("")
	log, err := Create(dirName, Options{FS: &hookFS{mem, func(o op, _ string) error {
		if o == failing {
			return syscall.EIO
		}
		return nil
	}}})
	require.NoError(t, err)
	file, err := log.OpenWritable("a")
	require.NoError(t, err)
	failing = opSync
	require.ErrorIs(t, file.Sync(), syscall.EIO)
	require.NoError(t, file.Close())

	failing = opRemove
	require.ErrorIs(t, log.RemoveFile("a"), syscall.EIO)
	require.ErrorIs(t, log.RenameFile("none", "a"), fs.ErrNotExist)
	failing = ""
	_, err = log.OpenWritable("a")
	require.ErrorIs(t, err, syscall.EIO)

	require.NoError(t, mem.Remove(log.filePath("a")))
	require.NoError(t, log.RemoveFile("a"))
	file, err = log.OpenWritable("a")
	require.NoError(t, err)
	require.NoError(t, errors.Join(file.Close(), log.Close()))
}

// Using a closed handle is an error of the caller, and does not count as a failure of the file.
func TestClosedHandles(t *testing.T) {
	log, err := Create(tempDir(t), Options{SegmentBytes: smallSegment})
	require.NoError(t, err)
	discarded, err := log.CreateFile("a")
	require.NoError(t, err)
	require.NoError(t, discarded.Close())
	_, err = discarded.Write([]byte{1})
	require.ErrorIs(t, err, fs.ErrClosed)
	require.NoError(t, discarded.Close())

	writable, err := log.OpenWritable("a")
	require.NoError(t, err)
	require.NoError(t, writable.Close())
	require.ErrorIs(t, writable.Sync(), fs.ErrClosed)
	require.NoError(t, log.RenameFile("a", "b"))
	require.NoError(t, log.Close())
}

// Close removes nothing after a Commit, and succeeds if the temporary file is gone already.
func TestCloseWithNothingToRemove(t *testing.T) {
	mem := newMemFS()
	log, err := Create(dirName, Options{FS: &hookFS{mem, func(o op, name string) error {
		require.False(t, o == opRemove && !strings.HasPrefix(name, "left"), "removes %q", name)
		return nil
	}}})
	require.NoError(t, err)
	require.NoError(t, replaceFile(log, "committed"))
	left, err := log.CreateFile("left")
	require.NoError(t, err)
	require.NoError(t, log.Close())

	log, err = Open(dirName, Options{FS: mem}) // it removes the temporary file
	require.NoError(t, err)
	require.NoError(t, left.Close())
	require.NoError(t, log.Close())
}

// After a failed sync of a directory no change of a name succeeds, until Open has synced the directory.
func TestFailedSyncOfNames(t *testing.T) {
	changes := []func(log *Log) error{
		func(log *Log) error { return replaceFile(log, "new") },
		func(log *Log) error { return log.RemoveFile("file") },
		func(log *Log) error { return log.RenameFile("file", "other") },
		func(log *Log) error { _, err := log.OpenWritable("other"); return err },
	}
	for _, first := range changes {
		var fail error
		synced := 0
		opts := Options{FS: &hookFS{newMemFS(), func(o op, name string) (err error) {
			if o == opSyncDir {
				err, fail = fail, nil
				if name == filesDir {
					synced++
				}
			}
			return err
		}}}
		log, err := Create(dirName, opts)
		require.NoError(t, err)
		require.NoError(t, errors.Join(replaceFile(log, ""), log.RenameFile("file", "kept"), replaceFile(log, "old")))
		fail = syscall.EIO
		require.ErrorIs(t, first(log), syscall.EIO)
		for _, later := range changes {
			err := later(log)
			require.ErrorIs(t, err, syscall.EIO)
			require.ErrorIs(t, err, storage.ErrBroken)
		}
		require.NoError(t, errors.Join(log.Write(numbered(1, 1)), log.Close()))

		synced = 0
		log, err = Open(dirName, opts)
		require.NoError(t, err)
		require.Equal(t, 1, synced)
		require.NoError(t, errors.Join(replaceFile(log, "new"), log.Close()))
	}
}

package reset_test

import (
	"crypto/sha256"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/reset"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var (
	forced = reset.Options{Force: true}

	// destinations has the files of a replica, and where a reset leaves them.
	destinations = map[string]string{
		"log/1.wal":            "log/1.wal",
		"log/files/origin":     "log/files/origin",
		"log/files/note-8":     "log/reset-1/note-8",
		"log/files/snapshot-8": "log/reset-1/snapshot-8",
		"log.app/CHECK":        "log.app/reset-1/CHECK",
		"log.app/db/1.sst":     "log.app/reset-1/db/1.sst",
		"log.app/key.pem":      "log.app/key.pem",
	}
)

// changes counts two new directories, four moves and the commit.
const changes = 7

// writeFiles writes the files of destinations, each with its own name as its content.
func writeFiles(t *testing.T, dir string) *setup.Node {
	for name := range destinations {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(name), 0o600))
	}
	cluster := setup.Cluster{Epochs: backuptest.Begin(message.Genesis{}).Epochs}
	return &setup.Node{Cluster: cluster, Settings: setup.NodeFile{Log: configfile.Path(filepath.Join(dir, "log"))}}
}

// contents returns the digest of each file in a tree, except for locks.
func contents(t *testing.T, dir string) map[string][32]byte {
	found := make(map[string][32]byte)
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasSuffix(strings.ToLower(name), "lock") {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		found[name] = sha256.Sum256(data)
		return err
	}))
	return found
}

func requireSetAside(t *testing.T, dir string) {
	want := make(map[string][32]byte)
	for from, to := range destinations {
		want[to] = sha256.Sum256([]byte(from))
	}
	require.Equal(t, want, contents(t, dir))
}

// killAfter ends a reset after some changes as a kill does: its locks are released, and nothing is cleaned up.
func killAfter(t *testing.T, count int, n *setup.Node, o reset.Options) (killed bool) {
	var wg sync.WaitGroup
	wg.Go(func() {
		_ = reset.RunFaulty(t.Context(), n, o, func() error {
			if count == 0 {
				killed = true
				runtime.Goexit()
			}
			count--
			return nil
		})
	})
	wg.Wait()
	return killed
}

func TestKillAtEveryStep(t *testing.T) {
	longtest.Slow(t)
	for first := 1; first < changes; first++ {
		for second := range first + 1 { // the repeated command is killed while it undoes the first
			dir := t.TempDir()
			n := writeFiles(t, dir)
			before := slices.Collect(maps.Values(contents(t, dir)))

			require.True(t, killAfter(t, first, n, forced))
			require.True(t, killAfter(t, second, n, forced))

			require.ElementsMatch(t, before, slices.Collect(maps.Values(contents(t, dir))))
			if second < first {
				_, err := statedb.Open(filepath.Join(dir, "log.app"), statedb.Options{})
				require.ErrorContains(t, err, "a reset was interrupted")
			}
			require.NoError(t, reset.Run(t.Context(), io.Discard, n, forced))
			requireSetAside(t, dir)
		}
	}
	require.False(t, killAfter(t, changes, writeFiles(t, t.TempDir()), forced), "a step is not covered")
}

func TestFailureAtEveryStepIsUndone(t *testing.T) {
	for failing := 1; failing <= changes; failing++ {
		dir := t.TempDir()
		n := writeFiles(t, dir)
		before, count := contents(t, dir), 0

		err := reset.RunFaulty(t.Context(), n, forced, func() error {
			count++
			if count == failing {
				return syscall.ENOSPC
			}
			return nil
		})

		require.ErrorIs(t, err, syscall.ENOSPC)
		require.Equal(t, before, contents(t, dir))
		require.NoDirExists(t, filepath.Join(dir, "log.app/reset-1.unfinished"))
	}
}

func TestEarlierResetIsKept(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, reset.Run(t.Context(), io.Discard, writeFiles(t, dir), forced))

	require.NoError(t, reset.Run(t.Context(), io.Discard, writeFiles(t, dir), reset.Options{Force: true, KeepSnapshots: true}))

	for _, name := range []string{"log.app/reset-1/db/1.sst", "log.app/reset-2/db/1.sst", "log/reset-1/snapshot-8", "log/files/snapshot-8"} {
		require.FileExists(t, filepath.Join(dir, name))
	}
}

// An older release does not know of resets, and may have written new files since the kill.
func TestUndoReplacesNothing(t *testing.T) {
	dir := t.TempDir()
	require.True(t, killAfter(t, changes-1, writeFiles(t, dir), forced))
	n := writeFiles(t, dir)
	before := contents(t, dir)

	err := reset.Run(t.Context(), io.Discard, n, forced)

	require.ErrorContains(t, err, "move one of them")
	require.Equal(t, before, contents(t, dir))
}

func TestWrongAppDirIsRefused(t *testing.T) {
	dir := t.TempDir()
	n := writeFiles(t, dir)
	before := contents(t, dir)
	for _, wrong := range []string{dir, filepath.Join(dir, "missing"), filepath.Join(dir, "log")} {
		err := reset.Run(t.Context(), io.Discard, n, reset.Options{Force: true, AppDir: wrong})

		require.ErrorContains(t, err, "has no database")
		require.Equal(t, before, contents(t, dir))
	}
}

func TestSnapshotsOfAnEarlierResetAreNoDatabase(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, reset.Run(t.Context(), io.Discard, writeFiles(t, dir), forced))

	err := reset.Run(t.Context(), io.Discard, writeFiles(t, dir), reset.Options{Force: true, AppDir: filepath.Join(dir, "log")})

	require.ErrorContains(t, err, "has no database")
}

func TestDatabaseMayShareTheDirectoryOfTheLog(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("elsewhere, the locks of the log and of the database exclude each other")
	}
	dir := t.TempDir()
	n := writeFiles(t, dir)
	require.NoError(t, os.Rename(filepath.Join(dir, "log.app/db"), filepath.Join(dir, "log/db")))
	shared := reset.Options{Force: true, AppDir: filepath.Join(dir, "log")}
	require.True(t, killAfter(t, 4, n, shared))

	require.NoError(t, reset.Run(t.Context(), io.Discard, n, shared))

	for _, name := range []string{"1.wal", "reset-1/db/1.sst", "reset-1.files/note-8", "reset-1.files/snapshot-8"} {
		require.FileExists(t, filepath.Join(dir, "log", name))
	}
}

// After a restore, the old state has operations that the backup lacks, although the new replica becomes ready.
func TestForcedResetAdvisesNoDeletion(t *testing.T) {
	var report strings.Builder

	require.NoError(t, reset.Run(t.Context(), &report, writeFiles(t, t.TempDir()), forced))

	require.NotContains(t, report.String(), "delete")
	require.Contains(t, report.String(), "Keep what was set aside")
}

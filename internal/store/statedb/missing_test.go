//go:build unix

package statedb

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// openHere opens a database with a table in the directory "app" of a new working directory.
func openHere(t *testing.T) *DB {
	t.Chdir(t.TempDir())
	d, err := Open("app", Options{CacheBytes: 1})
	require.NoError(t, err)
	t.Cleanup(func() { _ = d.Close() })
	flushUpTo(t, d, 1)
	return d
}

// flushUpTo gives each further block a table and a log of its own.
func flushUpTo(t *testing.T, d *DB, seq message.Seq) {
	for d.Seq() < seq {
		require.NoError(t, advanceTo(d, d.Seq()+1))
		require.NoError(t, d.do(d.pebble.Flush))
		require.NoError(t, rangeAll(t, d))
	}
}

func removeMatches(t *testing.T, pattern string) {
	paths, _ := filepath.Glob(pattern)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		require.NoError(t, os.RemoveAll(path))
	}
}

// A database that has lost files says so, and goes on. What it leaves behind is never taken for a state that it is not.
func TestDatabaseGoesOnWithoutItsFiles(t *testing.T) {
	longtest.Slow(t)
	for name, c := range map[string]struct {
		pattern string // is deleted
		copied  bool   // and then put back from a copy
		empty   bool   // the next Open must succeed with the empty state
	}{
		"deleted":  {pattern: "app", empty: true},
		"emptied":  {pattern: "app/*", empty: true},
		"files":    {pattern: "app/db/*"},
		"table":    {pattern: "app/db/*.sst"},
		"log":      {pattern: "app/db/*.log"},
		"manifest": {pattern: "app/db/MANIFEST-*"},
		"marker":   {pattern: "app/db/marker.manifest.*"},
		"copy":     {pattern: "app", copied: true},
	} {
		t.Run(name, func(t *testing.T) {
			d := openHere(t)
			require.NoError(t, os.CopyFS("copy", os.DirFS("app")))
			require.Empty(t, d.Missing())
			removeMatches(t, c.pattern)
			if c.copied {
				require.NoError(t, os.Rename("copy", "app"))
			}
			require.NotEmpty(t, d.Missing())

			flushUpTo(t, d, 6)
			require.NoError(t, d.Close())

			again, err := Open("app", Options{})
			if err != nil && !c.empty {
				return
			}
			require.NoError(t, err)
			defer again.Close()
			require.NoError(t, rangeAll(t, again))
			require.Empty(t, again.Missing())
			require.Equal(t, c.empty, again.Seq() == 0)
		})
	}
}

// Pebble opens the table that a compaction has written only when it first reads it, which a snapshot after the deletion may do.
func TestTableThatWasNeverReadOutlastsItsDeletion(t *testing.T) {
	d := openHere(t)
	flushUpTo(t, d, 3)
	require.NoError(t, d.pebble.Compact(t.Context(), []byte(firstKey), []byte("z"), false))

	removeMatches(t, "app")

	require.NoError(t, rangeAll(t, d))
}

func TestFilesThatWereThereAtOpenAreExpected(t *testing.T) {
	require.NoError(t, openHere(t).Close())
	d, err := Open("app", Options{})
	require.NoError(t, err)
	defer d.Close()
	removeMatches(t, "app/db/marker.format-version.*")
	require.Contains(t, d.Missing(), "marker.format-version")
}

func TestNothingIsMissingAfterTheDatabasesOwnWork(t *testing.T) {
	longtest.Slow(t)
	d := openHere(t)
	t.Chdir(t.TempDir())
	stop := make(chan struct{})
	alarm := make(chan string, 1)
	go func() {
		defer close(alarm)
		for {
			select {
			case <-stop:
				return
			default:
			}
			if path := d.Missing(); path != "" {
				alarm <- path
				return
			}
		}
	}()

	flushUpTo(t, d, 30)
	require.NoError(t, d.pebble.Compact(t.Context(), []byte(firstKey), []byte("z"), false))
	require.NoError(t, d.Restore(bytes.NewReader(snapshotAt(t, 40))))
	flushUpTo(t, d, 42)
	require.NoError(t, d.BeginRebuild())
	flushUpTo(t, d, 2)
	require.NoError(t, d.SealRebuild(1))
	require.NoError(t, d.SettleRebuild(1))
	flushUpTo(t, d, 4)

	close(stop)
	require.Empty(t, <-alarm)
	require.Empty(t, d.Missing())
	removeMatches(t, d.path("db/*.sst"))
	require.NotEmpty(t, d.Missing(), "the new database is watched too")
}

package statedb

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// setMarkers replaces the anchor and the markers.
func setMarkers(t *testing.T, d *DB, keys []string) {
	require.NoError(t, d.pebble.DeleteRange([]byte(markerPrefix), []byte(markersEnd), pebble.Sync))
	for _, key := range keys {
		require.NoError(t, d.pebble.Set([]byte(key), nil, pebble.Sync))
	}
}

// writers bring a database from block 1 to block 2, and leave its markers as the named releases would.
var writers = map[string]func(*testing.T, *DB){
	"current": func(t *testing.T, d *DB) { require.NoError(t, advanceTo(d, 2)) },
	"only 0.4": func(t *testing.T, d *DB) {
		require.NoError(t, advanceTo(d, 2))
		setMarkers(t, d, nil)
	},
	"downgrade to 0.4": func(t *testing.T, d *DB) {
		before, err := d.markers()
		require.NoError(t, err)
		require.NoError(t, advanceTo(d, 2))
		setMarkers(t, d, before)
	},
}

func TestOlderReleaseCostsOneCheck(t *testing.T) {
	for name, write := range writers {
		mem := vfs.NewCrashableMem()
		d := openAt(t, mem, 1)
		write(t, d)
		require.NoError(t, d.Close())

		d, err := openOn(mem)
		require.NoError(t, err, name)

		require.Equal(t, name != "current", d.Doubted(), name)
		require.NoError(t, requireSurvivor(t, mem.CrashClone(vfs.CrashCloneCfg{}), 2, name).Close())
		require.NoError(t, d.Close())
	}
}

// newestLog returns the path of the log file that Pebble has begun last.
func newestLog(t *testing.T, from *vfs.MemFS) (newest string) {
	for _, name := range slices.Sorted(maps.Keys(filesOf(t, from))) {
		if strings.HasSuffix(name, ".log") {
			newest = pebbleDir + name
		}
	}
	return newest
}

func copyNewestLog(t *testing.T, from, to *vfs.MemFS) {
	newest := newestLog(t, from)
	require.NoError(t, vfs.CopyAcrossFS(from, newest, to, newest))
}

// Pebble opens the files of an older state beside its newest log, although the logs between them are gone.
func TestLostCommits(t *testing.T) {
	for name, write := range writers {
		for _, lost := range []message.Seq{1, 3} {
			t.Run(fmt.Sprint(name, " ", lost), func(t *testing.T) {
				mem := vfs.NewCrashableMem()
				d := openAt(t, mem, 1)
				write(t, d)
				require.NoError(t, d.Close())
				older := mem.CrashClone(vfs.CrashCloneCfg{})
				for i := range lost + 1 {
					require.NoError(t, openAt(t, mem, 3+i).Close())
				}
				copyNewestLog(t, mem, older)

				_, err := openOn(older)

				require.ErrorIs(t, err, errMismatch)
			})
		}
	}
}

// Commits of release 0.4 have no markers of their own, so the repaired markers must be lost together with them.
func TestLostCommitsBeforeAnUpgrade(t *testing.T) {
	for name, write := range writers {
		mem := vfs.NewCrashableMem()
		d := openAt(t, mem, 1)
		if name == "only 0.4" {
			setMarkers(t, d, nil)
		}
		require.NoError(t, d.pebble.Flush())
		older := mem.CrashClone(vfs.CrashCloneCfg{})
		require.NoError(t, older.Remove(newestLog(t, older)))
		write(t, d)
		require.NoError(t, d.Close())
		require.NoError(t, openAt(t, mem, 3).Close())
		copyNewestLog(t, mem, older)

		_, err := openOn(older)

		require.ErrorIs(t, err, errMismatch, name)
	}
}

func TestRecordOfDamageEndsWithASuccessfulCheck(t *testing.T) {
	mem := vfs.NewMem()
	d := openAt(t, mem, 3)
	require.Error(t, d.Fail(ErrDamaged))
	require.NoError(t, d.Close())

	for _, doubted := range []bool{true, false} {
		d = openAt(t, mem, 3)
		require.Equal(t, doubted, d.Doubted())
		require.NoError(t, d.Close())
	}
}

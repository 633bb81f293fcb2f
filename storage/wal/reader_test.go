package wal_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// small makes segments of about 4 KB, so that few records fill several.
var small = wal.Options{SegmentBytes: 4 << 10}

// write creates a log with entries 1 to n and a state that counts them, synced one by one.
func write(t *testing.T, dir string, n int) *wal.Log {
	t.Helper()
	log, err := wal.Create(dir, small)
	require.NoError(t, err)
	for i := range n {
		require.NoError(t, log.Write([]storage.Record{
			{Index: uint64(i + 1), Data: fmt.Appendf(nil, "entry %0200d", i+1)}, {Slot: 7, Data: fmt.Append(nil, i+1)},
		}))
		require.NoError(t, log.Sync())
	}
	return log
}

// read returns the indexes of the entries that a reader finds, the newest state and all damage.
func read(t *testing.T, dir string) (indexes []uint64, state string, damage []*storage.CorruptError, x wal.Extent) {
	t.Helper()
	r, err := wal.NewReader(dir, wal.Options{})
	require.NoError(t, err)
	for rec, err := range r.All() {
		var c *storage.CorruptError
		switch {
		case errors.As(err, &c):
			damage = append(damage, c)
		case err != nil:
			t.Fatal(err)
		case rec.Slot == 7:
			state = string(rec.Data)
		default:
			require.Equal(t, fmt.Sprintf("entry %0200d", rec.Index), string(rec.Data))
			indexes = append(indexes, rec.Index)
		}
	}
	return indexes, state, damage, r.Extent()
}

func upTo(n int) (list []uint64) {
	for i := range n {
		list = append(list, uint64(i+1))
	}
	return list
}

func copyLog(t *testing.T, from string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(from)))
	return dir
}

// A Reader returns the records of a log that is in use, closed or crashed, and modifies no byte of it.
func TestReader(t *testing.T) {
	dir := t.TempDir()
	log := write(t, dir, 100)
	used, err := wal.InUse(dir)
	require.NoError(t, err)
	require.True(t, used)
	indexes, state, damage, x := read(t, dir)
	require.Equal(t, upTo(100), indexes)
	require.Equal(t, "100", state)
	require.Empty(t, damage)
	require.Greater(t, x.Segments, 3)
	require.False(t, x.Closed)
	crashed := copyLog(t, dir)

	require.NoError(t, log.Close())
	used, err = wal.InUse(dir)
	require.NoError(t, err)
	require.False(t, used)
	_, _, damage, x = read(t, dir)
	require.Empty(t, damage)
	require.True(t, x.Closed)
	require.Zero(t, x.Torn)
	require.Less(t, x.Written, x.Bytes)

	before := snapshot(t, crashed)
	indexes, _, damage, x = read(t, crashed)
	require.Equal(t, upTo(100), indexes)
	require.Empty(t, damage)
	require.False(t, x.Closed)
	require.Equal(t, before, snapshot(t, crashed))
}

func snapshot(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := make(map[string]string)
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, n := range names {
		b, err := os.ReadFile(filepath.Join(dir, n.Name()))
		require.NoError(t, err)
		all[n.Name()] = string(b)
	}
	return all
}

// name returns the file of a segment.
func name(dir string, number int) string { return filepath.Join(dir, fmt.Sprintf("%016x.wal", number)) }

func overwrite(t *testing.T, path string, off int64, with string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte(with), off)
	require.NoError(t, errors.Join(err, f.Close()))
}

// After damage, a Reader continues with the next intact record. It reports each damaged record in the way that Open
// reports the first.
func TestReaderDamage(t *testing.T) {
	whole := t.TempDir()
	require.NoError(t, write(t, whole, 100).Close())
	for what, c := range map[string]struct {
		damage func(dir string)
		lost   int // entries
		want   []string
	}{
		"data": {func(dir string) { overwrite(t, name(dir, 2), 1000, "x") }, 1, []string{"segment 2, offset 944: the record's data does not match"}},
		"several": {func(dir string) {
			overwrite(t, name(dir, 2), 1000, "x")
			overwrite(t, name(dir, 3), 1000, "x")
		}, 2, []string{"segment 2,", "segment 3,"}},
		"segment's header": {func(dir string) { overwrite(t, name(dir, 2), 20, "x") }, 0, []string{"segment 2, offset 0: the segment's header does not match"}},
		"missing":          {func(dir string) { require.NoError(t, os.Remove(name(dir, 2))) }, 14, []string{"segment 2, offset 0: the segment is missing"}},
		"short":            {func(dir string) { require.NoError(t, os.Truncate(name(dir, 2), 1000)) }, 11, []string{"the file ends before the record does"}},
	} {
		t.Run(what, func(t *testing.T) {
			dir := copyLog(t, whole)
			c.damage(dir)
			indexes, state, damage, _ := read(t, dir)
			require.Len(t, damage, len(c.want))
			for i, want := range c.want {
				require.ErrorContains(t, damage[i], want)
			}
			require.Len(t, indexes, 100-c.lost)
			require.Equal(t, "100", state)
			_, err := wal.Open(dir, small)
			var first *storage.CorruptError
			require.ErrorAs(t, err, &first)
			require.Equal(t, damage[0], first)
		})
	}
}

// A torn tail is not reported as damage. A bad record that later records prove durable is.
func TestReaderTorn(t *testing.T) {
	dir := t.TempDir()
	log := write(t, dir, 5)
	torn := copyLog(t, dir)
	require.NoError(t, log.Close())
	_, _, _, x := read(t, torn)
	overwrite(t, name(torn, 1), x.Written, "half a record")
	indexes, _, damage, x := read(t, torn)
	require.Equal(t, upTo(5), indexes)
	require.Empty(t, damage)
	require.Equal(t, int64(len("half a record")), x.Torn)

	overwrite(t, name(torn, 1), 100, "x")
	indexes, _, damage, _ = read(t, torn)
	require.Equal(t, upTo(5)[1:], indexes)
	require.Len(t, damage, 1)
}

// Concurrent calls of InUse never make Open fail.
func TestInUseDoesNotBlockOpen(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, write(t, dir, 1).Close())
	done := make(chan struct{})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-done:
				return
			default:
				_, _ = wal.InUse(dir)
			}
		}
	}()
	for range 2000 {
		l, err := wal.OS.Lock(filepath.Join(dir, "LOCK"))
		require.NoError(t, err)
		require.NoError(t, l.Close())
	}
	close(done)
	<-stopped
}

func TestReaderFindsNone(t *testing.T) {
	for _, dir := range []string{t.TempDir(), filepath.Join(t.TempDir(), "none")} {
		_, err := wal.NewReader(dir, wal.Options{})
		require.ErrorIs(t, err, storage.ErrNotExist)
		used, err := wal.InUse(dir)
		require.NoError(t, err)
		require.False(t, used)
	}
}

// While a writer appends, a Reader reports a partly written record neither as a record nor as damage.
func TestReaderWithConcurrentWriter(t *testing.T) {
	dir := t.TempDir()
	log, err := wal.Create(dir, wal.Options{SegmentBytes: 16 << 10})
	require.NoError(t, err)
	done := make(chan error)
	go func() {
		var err error
		for i := 0; i < 300 && err == nil; i++ {
			rec := storage.Record{Index: uint64(i + 1), Data: fmt.Appendf(nil, "entry %0200d", i+1)}
			err = errors.Join(log.Write([]storage.Record{rec, rec}), log.Sync())
		}
		done <- err
	}()
	for running := true; running; {
		select {
		case err := <-done:
			require.NoError(t, err)
			running = false
		default:
		}
		indexes, _, damage, _ := read(t, dir)
		require.Empty(t, damage)
		for i, index := range indexes {
			require.Equal(t, uint64(i/2+1), index)
		}
	}
	require.NoError(t, log.Close())
}

// A replica starts while its log is being read, and frees the space after the last record. The Reader does not report
// an error.
func TestReaderWithConcurrentOpen(t *testing.T) {
	dir := t.TempDir()
	log, err := wal.Create(dir, wal.Options{})
	require.NoError(t, err)
	require.NoError(t, log.Write([]storage.Record{{Index: 1, Data: []byte("a")}, {Index: 2, Data: []byte("b")}}))
	require.NoError(t, log.Close())
	r, err := wal.NewReader(dir, wal.Options{})
	require.NoError(t, err)
	n := 0
	for _, err := range r.All() {
		require.NoError(t, err)
		n++
		if n == 1 {
			log, err = wal.Open(dir, wal.Options{})
			require.NoError(t, err)
		}
	}
	require.Equal(t, 2, n)
	require.NoError(t, log.Close())
}

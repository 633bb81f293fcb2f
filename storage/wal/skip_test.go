package wal

import (
	"bytes"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/storage"
)

// Tests of Options.SkipDamaged.

func skipping(fsys FS) Options {
	return Options{SegmentBytes: smallSegment, FS: fsys, SkipDamaged: true}
}

// readAll returns the entries that a Reader finds, the damage that it says Open skips, and the first other error.
func readAll(t *testing.T, fsys FS) (indexes []uint64, skipped []error, refused error) {
	t.Helper()
	r, err := NewReader(dirName, skipping(fsys))
	require.NoError(t, err)
	for rec, err := range r.All() {
		switch {
		case rec.Skipped:
			skipped = append(skipped, err)
		case err != nil && refused == nil:
			refused = err
		case err == nil && rec.Slot == 0:
			indexes = append(indexes, rec.Index)
		}
	}
	return indexes, skipped, refused
}

// heldBy returns the indexes of the entries in a log, and checks their content.
func heldBy(t *testing.T, log *Log) (indexes []uint64) {
	t.Helper()
	recs, err := log.Heads(log.First(), log.Last(), storage.EntryBytesMax)
	require.NoError(t, err)
	for _, rec := range recs {
		require.True(t, bytes.Equal(content(rec.Index), rec.Data), rec.Index)
		indexes = append(indexes, rec.Index)
	}
	return indexes
}

// requireSkips opens a damaged log whose last entry was n, twice. It checks that the newest state is there, that Open
// and Reader agree, and that no older file changes. It returns how many entries are lost.
func requireSkips(t *testing.T, fsys FS, n uint64) int {
	t.Helper()
	indexes, skipped, refused := readAll(t, fsys)
	require.NoError(t, refused)
	require.NotEmpty(t, skipped)
	for range 2 {
		log, err := Open(dirName, skipping(fsys))
		require.NoError(t, err)
		require.Equal(t, content(n), log.State(7))
		require.ElementsMatch(t, skipped, log.Damage())
		require.Equal(t, indexes, heldBy(t, log))
		require.NoError(t, log.Close())
	}
	return int(n) - len(indexes)
}

// requireRefuses checks that Open refuses a log in spite of SkipDamaged, and that Reader predicts the error.
func requireRefuses(t *testing.T, d dirImage, segment uint64) {
	t.Helper()
	m := d.mount(t)
	_, _, refused := readAll(t, m)
	_, err := Open(dirName, skipping(m))
	c, ok := errors.AsType[*storage.CorruptError](err)
	require.True(t, ok, err)
	require.Equal(t, segment, c.Segment)
	require.Equal(t, refused, c)
	require.True(t, maps.EqualFunc(d, readDirImage(t, m), bytes.Equal))
}

// entriesIn returns how many entries of a segment overlap the bytes between two offsets.
func entriesIn(t *testing.T, b []byte, from, to int64) (n int) {
	t.Helper()
	offs := offsets(t, b)
	for i, off := range offs[:len(offs)-1] {
		if b[off+29] == 0 && off < to && offs[i+1] > from {
			n++
		}
	}
	return n
}

func TestSkipLosesOnlyTheDamagedEntries(t *testing.T) {
	d := written(t, 40, 3)
	for number := uint64(1); number < uint64(len(d)); number++ {
		b := d[SegmentName(number)]
		offs := offsets(t, b)
		end := offs[len(offs)-1]
		for at := int64(0); at < end; at += longtest.Pick[int64](397, 53) {
			require.Equal(t, entriesIn(t, b, at, at+1), requireSkips(t, d.with(number, flip(at)).mount(t), 120), at)
			short := d.with(number, func(b []byte) []byte { return b[:at] })
			require.Equal(t, entriesIn(t, b, at, end), requireSkips(t, short.mount(t), 120), at)
		}
	}
}

func TestSkipWholeFiles(t *testing.T) {
	d, other := written(t, 60, 3), written(t, 60, 3)
	newest := uint64(len(d))
	for _, number := range []uint64{2, newest - 1} {
		name := SegmentName(number)
		all := entriesIn(t, d[name], 0, endUnknown)
		for _, with := range [][]byte{other[name], d[SegmentName(1)], {}, nil} {
			damaged := maps.Clone(d)
			damaged[name] = with
			if with == nil {
				delete(damaged, name)
			}
			m := damaged.mount(t)
			require.Equal(t, all, requireSkips(t, m, 180))
			require.Equal(t, with, readDirImage(t, m)[name], "nothing is repaired or deleted")

			log, err := Open(dirName, skipping(m))
			require.NoError(t, err)
			require.Len(t, log.Parts(), len(readDirImage(t, m)))
			if with != nil {
				require.EqualValues(t, len(with), log.Parts()[number-1].Bytes)
			}
			require.NoError(t, errors.Join(log.Truncate(181), log.Close()))
			log, err = Open(dirName, Options{FS: m})
			require.NoError(t, err, "Truncate has removed the damage")
			require.Nil(t, log.Damage())
			require.NoError(t, log.Close())
		}
	}
	requireSkips(t, d.with(1, func([]byte) []byte { return other[SegmentName(1)] }).mount(t), 180)
	requireRefuses(t, d.with(newest, func([]byte) []byte { return other[SegmentName(newest)] }), newest)
}

// In the newest segment, only the data of an entry may be damaged.
func TestSkipInNewestSegment(t *testing.T) {
	d := written(t, 3, 2)
	offs := offsets(t, d[SegmentName(1)])
	for at := range offs[8] {
		off := recordAt(offs, at)
		if i := slices.Index(offs, off); i%2 == 0 && at >= off+recordHeaderBytes {
			require.Equal(t, 1, requireSkips(t, d.with(1, flip(at)).mount(t), 6), at)
		} else {
			requireRefuses(t, d.with(1, flip(at)), 1)
		}
	}
	entry := d.with(1, flip(offs[2]+recordHeaderBytes))
	requireRefuses(t, entry.with(1, flip(offs[3])), 1) // the state behind a skipped entry is not skipped with it

	// Only the header of a torn record proves the damaged entry durable.
	entry = d.with(1, flip(offs[6]+recordHeaderBytes)).with(1, flip(offs[8]+recordHeaderBytes))
	require.Equal(t, 1, requireSkips(t, entry.mount(t), 4))
}

// badSector is a file system in which one sector cannot be read.
type badSector struct {
	FS
	name string
	at   int64
	err  error
}

func (b badSector) Open(name string) (File, error) {
	f, err := b.FS.Open(name)
	if filepath.Base(name) != b.name {
		return f, err
	}
	return badSectorFile{f, b}, err
}

type badSectorFile struct {
	File
	bad badSector
}

func (f badSectorFile) ReadAt(b []byte, off int64) (int, error) {
	if off < f.bad.at+sectorBytes && f.bad.at < off+int64(len(b)) {
		return 0, f.bad.err
	}
	return f.File.ReadAt(b, off)
}

func TestSkipUnreadableSector(t *testing.T) {
	d := written(t, 40, 3)
	name := SegmentName(2)
	for at := int64(0); at < smallSegment; at += sectorBytes {
		fsys := badSector{d.mount(t), name, at, syscall.EIO}
		_, err := Open(dirName, Options{FS: fsys})
		require.ErrorIs(t, err, syscall.EIO)
		require.Equal(t, entriesIn(t, d[name], at, at+sectorBytes), requireSkips(t, fsys, 120), at)
	}
	_, err := Open(dirName, skipping(badSector{d.mount(t), name, sectorBytes, syscall.EACCES}))
	require.ErrorIs(t, err, syscall.EACCES, "this error says nothing about the data")

	name = SegmentName(uint64(len(d)))
	for at := int64(0); at < int64(len(d[name])); at += sectorBytes {
		_, err := Open(dirName, skipping(badSector{d.mount(t), name, at, syscall.EIO}))
		require.ErrorIs(t, err, syscall.EIO, "the newest segment is never cut at an unreadable sector")
	}
}

func TestDamageListIsBounded(t *testing.T) {
	d := written(t, 60, 3)
	for number := uint64(1); number < uint64(len(d)); number++ {
		offs := offsets(t, d[SegmentName(number)])
		for _, off := range offs[:len(offs)-1] {
			d[SegmentName(number)][off+recordHeaderBytes] ^= 1
		}
	}
	log, err := Open(dirName, skipping(d.mount(t)))
	require.NoError(t, err)
	require.Len(t, log.Damage(), damageMax)
	require.NoError(t, log.Close())
}

func TestSegmentDeletedWhileRunning(t *testing.T) {
	m := written(t, 40, 3).mount(t)
	log, err := Open(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	require.NoError(t, m.Remove(fileName(dirName, 2, suffix)))
	_, err = log.Entries(log.Parts()[1].First)
	require.Equal(t, &storage.CorruptError{Segment: 2, Reason: reasonMissing}, err)
	require.NoError(t, log.Truncate(121))
	require.Len(t, log.Parts(), 1)
	require.NoError(t, log.Close())
}

package wal

import (
	"errors"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

// Tests of where a segment ends, and of what is reported after a bad record.

// damageOffsets returns the offsets of the damage that Open skips.
func damageOffsets(t *testing.T, fsys FS) (offs []int64) {
	t.Helper()
	log, err := Open(dirName, skipping(fsys))
	require.NoError(t, err)
	for _, err := range log.Damage() {
		var c *storage.CorruptError
		require.ErrorAs(t, err, &c)
		offs = append(offs, c.Offset)
	}
	require.NoError(t, log.Close())
	return offs
}

// An intact record that reaches beyond the end which the next segment names is damage.
func TestRecordBeyondEndOfSegment(t *testing.T) {
	d := written(t, 40, 3)
	next, _ := parseSegmentHeader(d[SegmentName(2)])
	end := next.previous
	next.previous -= alignment
	requireDamaged(t, d.with(2, func(b []byte) []byte { next.encode(b); return b }), 1, end)
}

// Bytes after the end of a segment do not count as its size.
func TestPartsEndWithTheRecords(t *testing.T) {
	d := written(t, 40, 3)
	offs := offsets(t, d[SegmentName(1)])
	padded := d.with(1, func(b []byte) []byte { return append(b, make([]byte, 100)...) })
	log, err := Open(dirName, Options{FS: padded.mount(t)})
	require.NoError(t, err)
	require.EqualValues(t, offs[len(offs)-1], log.Parts()[0].Bytes)
	require.NoError(t, log.Close())
}

func TestWhichDamageIsListed(t *testing.T) {
	d := written(t, 40, 3)
	offs := offsets(t, d[SegmentName(2)])
	damaged := d.with(2, flip(offs[3]+recordHeaderBytes))

	header := damaged.with(2, flip(0))
	require.Equal(t, []int64{0}, damageOffsets(t, header.mount(t)), "a damaged header stands for the whole file")

	short := damaged.with(2, func(b []byte) []byte { return b[:offs[4]] })
	require.Equal(t, offs[3:5], damageOffsets(t, short.mount(t)), "the records after the damaged one are missing")
}

// If the successor of a segment is lost, an unreadable sector in its tail does not keep the log from opening.
func TestUnreadableTailOfOlderSegment(t *testing.T) {
	d := written(t, 40, 3)
	delete(d, SegmentName(2))
	lastSector := int64(len(d[SegmentName(1)])-1) / sectorBytes * sectorBytes
	requireSkips(t, badSector{d.mount(t), SegmentName(1), lastSector, syscall.EIO}, 120)
}

// The part of a record that a file lacks does not count as written.
func TestExtentOfShortSegment(t *testing.T) {
	d := written(t, 40, 3)
	offs := offsets(t, d[SegmentName(1)])
	writtenBytes := func(size int64) int64 {
		r, err := NewReader(dirName, Options{FS: d.with(1, func(b []byte) []byte { return b[:size] }).mount(t)})
		require.NoError(t, err)
		require.ErrorIs(t, errorsOf(r), storage.ErrCorrupt)
		return r.Extent().Written
	}
	require.Equal(t, writtenBytes(offs[3]), writtenBytes(offs[3]+recordHeaderBytes))
}

// lateFS hides one byte of a segment from the first read that covers it, like a write that is still in progress.
type lateFS struct {
	FS
	segment uint64
	at      int64
	arrived bool
}

func (l *lateFS) Open(name string) (File, error) {
	f, err := l.FS.Open(name)
	if name != fileName(dirName, l.segment, suffix) {
		return f, err
	}
	return &staleReadFile{f, &staleReadFS{alter: func(b []byte, off int64) {
		if i := l.at - off; !l.arrived && i >= 0 && i < int64(len(b)) {
			b[i], l.arrived = ^b[i], true
		}
	}}}, err
}

// A bad record is read again only where a writer may have completed it meanwhile: by a Reader, in a segment without a
// successor. Anywhere else, a record that was bad once is damage.
func TestRecordThatIsBadOnlyOnce(t *testing.T) {
	late := func(d dirImage) Options {
		return Options{FS: &lateFS{FS: d.mount(t), segment: 1, at: segmentHeaderBytes + recordHeaderBytes}}
	}
	newest, sealed := written(t, 3, 2), written(t, 40, 3)

	r, err := NewReader(dirName, late(newest))
	require.NoError(t, err)
	require.NoError(t, errorsOf(r))

	r, err = NewReader(dirName, late(sealed))
	require.NoError(t, err)
	require.ErrorIs(t, errorsOf(r), storage.ErrCorrupt)

	_, err = Open(dirName, late(newest))
	require.ErrorIs(t, err, storage.ErrCorrupt)
}

// errorsOf reads a log to its end and joins the errors.
func errorsOf(r *Reader) (all error) {
	for _, err := range r.All() {
		all = errors.Join(all, err)
	}
	return all
}

package wal

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/storage"
)

// Tests of recovery: a torn tail is discarded, and damage is reported with its position.

// content is the data of the entry at an index in these tests. Lengths differ, and so does the padding.
func content(index uint64) []byte {
	return []byte(strings.Repeat(fmt.Sprint(index, " "), 3+int(index)*5%11))
}

func numbered(from, to uint64) []storage.Record {
	var recs []storage.Record
	for i := from; i <= to; i++ {
		recs = append(recs, storage.Record{Index: i, Data: content(i)}, storage.Record{Slot: 7, Data: content(i)})
	}
	return recs
}

// written returns the directory of a log with entries 1, 2, ... synced in groups of n, as a crash after the last sync
// leaves it.
func written(t testing.TB, groups, n int) dirImage {
	t.Helper()
	m := newMemFS()
	log, err := Create(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	for g := range uint64(groups) {
		require.NoError(t, log.Write(numbered(g*uint64(n)+1, (g+1)*uint64(n))))
		require.NoError(t, log.Sync())
	}
	return readDirImage(t, m)
}

// offsets returns the offsets of a segment's records, and the end of the last one.
func offsets(t testing.TB, b []byte) []int64 {
	t.Helper()
	h, reason := parseSegmentHeader(b)
	require.Empty(t, reason)
	s := newScanner(bytes.NewReader(b), int64(len(b)), newKey(h.log, h.number))
	found := []int64{s.off}
	for {
		_, ok, err := s.next()
		require.NoError(t, err)
		if !ok {
			return found
		}
		found = append(found, s.off)
	}
}

// recordAt returns the offset of the record that contains a byte, or 0 for the segment's header.
func recordAt(offs []int64, at int64) int64 {
	i, ok := slices.BinarySearch(offs, at)
	switch {
	case ok:
		return offs[i]
	case i == 0:
		return 0
	default:
		return offs[i-1]
	}
}

// requireOpens opens a directory, and checks that it has entries 1..n and the last state, also after one more entry and
// a crash. It returns n.
func requireOpens(t testing.TB, d dirImage) uint64 {
	t.Helper()
	m := d.mount(t)
	log, err := Open(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	n := log.Last()
	check := func() {
		for i := uint64(1); i <= n; i++ {
			found, err := log.Entries(i)
			require.NoError(t, err)
			require.Equal(t, [][]byte{content(i)}, found)
		}
		if state := log.State(7); n > 0 && !bytes.Equal(state, content(n)) {
			require.Equal(t, content(n-1), slices.Concat(state, content(n - 1)[len(state):]), "torn between the entry and the state")
		}
	}
	check()
	require.NoError(t, log.Write(numbered(n+1, n+1)))
	require.NoError(t, log.Sync())
	kill(log)
	log, err = Open(dirName, Options{SegmentBytes: smallSegment, FS: memFS{m.CrashClone(noneUnsynced)}})
	require.NoError(t, err)
	n++
	require.Equal(t, n, log.Last())
	check()
	require.NoError(t, log.Close())
	return n - 1
}

// requireDamaged opens a directory with a damaged segment, and checks that Open names the segment and the offset and
// changes nothing.
func requireDamaged(t testing.TB, d dirImage, segment uint64, offset int64) {
	t.Helper()
	m := d.mount(t)
	log, err := Open(dirName, Options{SegmentBytes: smallSegment, FS: m})
	if err == nil {
		n := log.Last()
		kill(log)
		require.FailNow(t, "damage was not noticed", "segment %d, offset %d, %d entries left", segment, offset, n)
	}
	require.ErrorIs(t, err, storage.ErrCorrupt)
	var damage *storage.CorruptError
	require.ErrorAs(t, err, &damage)
	require.Equal(t, segment, damage.Segment, err)
	require.Equal(t, offset, damage.Offset, err)
	require.NotEmpty(t, damage.Reason)
	require.True(t, maps.EqualFunc(d, readDirImage(t, m), bytes.Equal), "nothing is changed")
}

func flip(at int64) func([]byte) []byte {
	return func(b []byte) []byte {
		b[at] ^= 0x10
		return b
	}
}

// entriesBefore returns how many entries end at or before a byte. Each is followed by a state.
func entriesBefore(offs []int64, at int64) uint64 {
	i, ok := slices.BinarySearch(offs, at)
	if !ok {
		i--
	}
	return uint64(i+1) / 2
}

// firstDifference returns the first byte at which a and b differ. Clearing bytes that are zero tears nothing, for
// example.
func firstDifference(a, b []byte) int64 {
	for i := range a {
		if i == len(b) || a[i] != b[i] {
			return int64(i)
		}
	}
	return int64(len(a))
}

// The last group is torn at each of its bytes, and then ends there or is followed by zeros or by old data.
func TestTornAtEveryByte(t *testing.T) {
	d := written(t, 3, 2)
	name := fileName("", 1, suffix)
	offs := offsets(t, d[name])
	begin, end := offs[8], offs[12]
	for at := begin; at <= end; at++ {
		for _, tear := range []func(b []byte) []byte{
			func(b []byte) []byte { return b[:at] },
			func(b []byte) []byte { clear(b[at:]); return b },
			func(b []byte) []byte { return append(b[:at], bytes.Repeat([]byte{0xa5}, 100)...) },
		} {
			torn := d.with(1, tear)
			at := min(firstDifference(d[name], torn[name]), end)
			require.Equal(t, entriesBefore(offs, at), requireOpens(t, torn), at)
		}
	}
}

// A disk writes the sectors of a group in any order. Whichever of them are missing, all synced groups survive, and a
// prefix of the last one.
func TestTornInAnyOrder(t *testing.T) {
	const sector, sectors = 64, 9
	d := written(t, 3, 3)
	name := fileName("", 1, suffix)
	offs := offsets(t, d[name])
	begin, end := offs[12], offs[18]
	for mask := range 1 << sectors {
		torn := d.with(1, func(b []byte) []byte {
			for at := begin; at < end; at++ {
				if mask>>(at/sector%sectors)&1 == 0 {
					b[at] = 0
				}
			}
			return b
		})
		n := requireOpens(t, torn)
		require.GreaterOrEqual(t, n, uint64(6), mask)
		require.Equal(t, entriesBefore(offs, min(firstDifference(d[name], torn[name]), end)), n, mask)
	}
}

// A group of several writes without a sync is also discarded from the first bad record on.
func TestTornBetweenWrites(t *testing.T) {
	m := newMemFS()
	log, err := Create(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	for i := uint64(1); i <= 6; i++ {
		require.NoError(t, log.Write(numbered(i, i)))
		require.NoError(t, log.flush())
	}
	d := readDirImage(t, m)
	offs := offsets(t, d[fileName("", 1, suffix)])
	for i, off := range offs[:12] {
		n := requireOpens(t, d.with(1, func(b []byte) []byte { clear(b[off : off+recordHeaderBytes]); return b }))
		require.Equal(t, uint64(i+1)/2, n)
	}
}

// Damage to any byte of a group is refused once a later group was written, and so is damage to the segment's header.
func TestDamageIsRefused(t *testing.T) {
	d := written(t, 3, 2)
	offs := offsets(t, d[fileName("", 1, suffix)])
	for at := int64(0); at < offs[8]; at++ {
		requireDamaged(t, d.with(1, flip(at)), 1, recordAt(offs, at))
		requireDamaged(t, d.with(1, func(b []byte) []byte { clear(b[at/64*64:][:64]); return b }), 1, recordAt(offs, at/64*64))
	}
}

// Damage to an empty record is detected as well.
func TestDamageToEmptyRecord(t *testing.T) {
	m := newMemFS()
	log, err := Create(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	for i := uint64(1); i <= 2; i++ {
		require.NoError(t, log.Write([]storage.Record{{Index: i}}))
		require.NoError(t, log.Sync())
	}
	requireDamaged(t, readDirImage(t, m).with(1, flip(segmentHeaderBytes)), 1, segmentHeaderBytes)
}

// A record is valid only at its own offset, in its own segment and log.
func TestRecordIsBoundToItsPosition(t *testing.T) {
	const off, log, number = 4096, 0x1234_5678_9abc_def0, 7
	k := newKey(log, number)
	b := k.appendRecord(nil, off, 64, kindRecord, storage.Record{Index: 1})
	_, ok := k.parse(b, off)
	require.True(t, ok)
	for _, elsewhere := range []int64{off - alignment, off + alignment, off + 512, 2 * off} {
		_, ok = k.parse(b, elsewhere)
		require.False(t, ok, elsewhere)
	}
	for _, other := range []key{newKey(log, number+1), newKey(log+1, number), newKey(log+1<<32, number)} {
		_, ok = other.parse(b, off)
		require.False(t, ok)
	}
}

// Damage is refused even if the data of all later records is torn: their headers are proof enough.
func TestDamageBeforeTornTail(t *testing.T) {
	d := written(t, 2, 2)
	offs := offsets(t, d[fileName("", 1, suffix)])
	d = d.with(1, func(b []byte) []byte {
		for _, off := range offs[4:8] {
			b[off+recordHeaderBytes] ^= 1
		}
		return b
	})
	require.EqualValues(t, 2, requireOpens(t, d))
	requireDamaged(t, d.with(1, flip(offs[3]+recordHeaderBytes)), 1, offs[3])
}

// No later record proves that the last group was synced, so it is discarded from the first bad record on.
func TestLastGroupIsCut(t *testing.T) {
	d := written(t, 3, 2)
	offs := offsets(t, d[fileName("", 1, suffix)])
	for at := offs[8]; at < offs[12]; at++ {
		require.Equal(t, entriesBefore(offs, recordAt(offs, at)), requireOpens(t, d.with(1, flip(at))))
	}
}

// After Close or Open, damage to the last group is refused as well.
func TestLastGroupAfterClose(t *testing.T) {
	m := newMemFS()
	log, err := Create(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	require.NoError(t, log.Write(numbered(1, 4)))
	require.NoError(t, log.Close())
	d := readDirImage(t, m)
	offs := offsets(t, d[fileName("", 1, suffix)])
	require.Len(t, offs, 10, "a mark behind the records")
	for at := range offs[8] {
		requireDamaged(t, d.with(1, flip(at)), 1, recordAt(offs, at))
	}
	for at := offs[8]; at < offs[9]; at++ {
		require.EqualValues(t, 4, requireOpens(t, d.with(1, flip(at))), "the mark itself holds nothing")
	}

	d = written(t, 1, 4)
	m = d.mount(t)
	log, err = Open(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	kill(log)
	d = readDirImage(t, m)
	for at := range offs[8] {
		requireDamaged(t, d.with(1, flip(at)), 1, recordAt(offs, at))
	}
	offs = offsets(t, d[fileName("", 2, suffix)])
	require.Less(t, offs[1], int64(2*segmentHeaderBytes+1), "the head: a state")
	for at := range offs[1] {
		requireDamaged(t, d.with(2, flip(at)), 2, recordAt(offs, at))
		requireDamaged(t, d.with(2, func(b []byte) []byte { return b[:at] }), 2, recordAt(offs, at))
	}
	require.EqualValues(t, 4, requireOpens(t, d))
}

// Any damage to a segment that has a successor is refused.
func TestDamageInSealedSegment(t *testing.T) {
	d := written(t, 40, 3)
	require.GreaterOrEqual(t, len(d), 3)
	for number := uint64(1); number < uint64(len(d)); number++ {
		name := fileName("", number, suffix)
		b := d[name]
		offs := offsets(t, b)
		end := offs[len(offs)-1]
		for at := int64(0); at < end; at += longtest.Pick[int64](83, 11) {
			requireDamaged(t, d.with(number, flip(at)), number, recordAt(offs, at))
		}
		for at := int64(0); at < end; at += longtest.Pick[int64](277, 37) {
			requireDamaged(t, d.with(number, func(b []byte) []byte { return b[:at] }), number, recordAt(offs, at))
			zeroed := d.with(number, func(b []byte) []byte { clear(b[at:]); return b })
			if first := firstDifference(b, zeroed[name]); first < end {
				requireDamaged(t, zeroed, number, recordAt(offs, first))
			}
		}
		require.EqualValues(t, 120, requireOpens(t, d.with(number, func(b []byte) []byte { return append(b[:end], 1, 2, 3) })), "what is cut off is not looked at")
	}
}

// Discarded records never reappear, even if a new record ends exactly where an old one begins.
func TestDiscardedRecordsNeverReturn(t *testing.T) {
	m := newMemFS()
	log, err := Create(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	same := func(index uint64) []storage.Record { return []storage.Record{{Index: index, Data: make([]byte, 40)}} }
	for i := uint64(1); i <= 5; i++ {
		require.NoError(t, log.Write(same(i)))
	}
	require.NoError(t, log.Sync())
	d := readDirImage(t, m)
	offs := offsets(t, d[fileName("", 1, suffix)])
	m = d.with(1, flip(offs[1])).mount(t)
	for index := uint64(11); index < 14; index++ {
		log, err = Open(dirName, Options{SegmentBytes: smallSegment, FS: m})
		require.NoError(t, err)
		require.NoError(t, log.Write(same(index)))
		require.NoError(t, log.Sync())
		require.Equal(t, index, log.Last())
		found, err := log.Entries(3)
		require.NoError(t, err)
		require.Empty(t, found)
		kill(log)
		m = memFS{m.CrashClone(noneUnsynced)}
	}
}

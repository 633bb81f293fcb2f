package wal

import (
	"bytes"
	"hash/crc32"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

func headerSum(b []byte) uint32 { return crc32.Checksum(b[:60], castagnoli) }

// fixChecksums corrects the checksums of a segment, so that fuzzing gets past them: of the header, and of consecutive
// records as far as their sizes allow.
func fixChecksums(b []byte) {
	if len(b) < segmentHeaderBytes {
		return
	}
	copy(b, magic)
	le.PutUint32(b[8:], version)
	le.PutUint64(b[16:], 1)
	le.PutUint32(b[60:], headerSum(b))
	k := newKey(le.Uint64(b[24:]), 1)
	for off := int64(segmentHeaderBytes); off+recordHeaderBytes <= int64(len(b)); {
		h := b[off:]
		le.PutUint32(h[4:], k.tag)
		end := off + encodedBytes(int64(le.Uint32(h[12:])))
		if end <= int64(len(b)) {
			le.PutUint32(h[8:], crc32.Checksum(b[off+recordHeaderBytes:end], castagnoli))
		}
		le.PutUint32(h, k.sum(h, off))
		off = end
	}
}

// FuzzOpen opens a directory with one segment of arbitrary bytes. Either Open fails and changes nothing, or a second
// Open returns the same log.
func FuzzOpen(f *testing.F) {
	name := fileName("", 1, suffix)
	good := written(f, 3, 2)[name]
	good = append(good[:offsets(f, good)[12]], make([]byte, 100)...)
	f.Add(good, false)
	f.Add(good, true)
	f.Add(good[:100], true)
	f.Add(flip(200)(bytes.Clone(good)), false)
	f.Add(append(bytes.Clone(good), make([]byte, 5000)...), true)
	f.Fuzz(func(t *testing.T, b []byte, mended bool) {
		b = bytes.Clone(b)
		if mended {
			fixChecksums(b)
		}
		d := dirImage{name: b}
		m := d.mount(t)
		opts := Options{SegmentBytes: smallSegment, FS: m}
		log, err := Open(dirName, opts)
		if err != nil {
			require.ErrorIs(t, err, storage.ErrCorrupt)
			require.True(t, maps.EqualFunc(d, readDirImage(t, m), bytes.Equal))
			return
		}
		first := contents(t, log)
		require.NoError(t, log.Close())
		log, err = Open(dirName, opts)
		require.NoError(t, err)
		require.Equal(t, first, contents(t, log))
		require.NoError(t, log.Close())
	})
}

// contents returns all records of a log.
func contents(t *testing.T, log *Log) (held []storage.Record) {
	t.Helper()
	for slot := range 256 {
		if data := log.State(uint8(slot)); data != nil {
			held = append(held, storage.Record{Slot: uint8(slot), Data: data})
		}
	}
	for _, seg := range log.segments {
		for _, e := range seg.entries {
			found, err := log.Entries(e.index)
			require.NoError(t, err)
			for _, data := range found {
				held = append(held, storage.Record{Index: e.index, Data: data})
			}
		}
	}
	return held
}

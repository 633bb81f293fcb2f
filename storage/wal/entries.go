package wal

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"

	"github.com/twothirds-bft/twothirds/storage"
)

// selection selects the first bytesMax bytes of the entries that begin with prefix.
type selection struct {
	prefix   []byte
	bytesMax int
}

// location is an entry and its segment. For an entry that is still in the buffer the segment is nil, and data is a copy
// of the selected bytes.
type location struct {
	*segment
	entry
	data []byte
}

// Entries implements storage.Log. It reads the disk without holding a lock, so slow readers do not delay the writer. It
// verifies checksums again.
func (l *Log) Entries(index uint64, prefix ...byte) (found [][]byte, err error) {
	err = l.readEntries(index, index, selection{prefix, storage.EntryBytesMax}, func(_ uint64, data []byte) { found = append(found, data) })
	if err != nil {
		return nil, err
	}
	return found, nil
}

// Heads implements storage.Log. It verifies the checksums of entries that it reads completely.
func (l *Log) Heads(first, last uint64, n int) (found []storage.Record, err error) {
	err = l.readEntries(first, last, selection{nil, n}, func(index uint64, data []byte) {
		found = append(found, storage.Record{Index: index, Data: data})
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// readEntries calls emit with the selected bytes of each entry from first to last. Consecutive entries of one segment
// share an open file.
func (l *Log) readEntries(first, last uint64, c selection, emit func(index uint64, data []byte)) error {
	locations, err := l.locate(first, last, c)
	for len(locations) > 0 && err == nil {
		n := 1
		for n < len(locations) && locations[n].segment == locations[0].segment {
			n++
		}
		err = l.classifyReadError(&locations[0], l.readSegment(locations[:n], c, emit))
		locations = locations[n:]
	}
	return err
}

// locate returns the locations of the entries from first to last.
func (l *Log) locate(first, last uint64, c selection) (locations []location, err error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed {
		return nil, storage.ErrClosed
	}
	if first < l.first() {
		return nil, storage.ErrTruncated
	}
	for _, seg := range l.segments {
		for _, e := range seg.between(first, last) {
			off := int64(e.off) - l.flushed
			if seg != l.active() || off < 0 {
				locations = append(locations, location{segment: seg, entry: e})
				continue
			}
			if data := l.buf[off+recordHeaderBytes:][:e.size]; bytes.HasPrefix(data, c.prefix) {
				data = data[:min(len(data), c.bytesMax)]
				locations = append(locations, location{entry: e, data: append(make([]byte, 0, len(data)), data...)})
			}
		}
	}
	byIndex := func(a, b location) int { return cmp.Compare(a.index, b.index) }
	if !slices.IsSortedFunc(locations, byIndex) {
		slices.SortStableFunc(locations, byIndex)
	}
	return locations, nil
}

// readSegment calls emit with the selected bytes of entries in one segment.
func (l *Log) readSegment(locations []location, c selection, emit func(index uint64, data []byte)) error {
	if locations[0].segment == nil {
		for i := range locations {
			emit(locations[i].index, locations[i].data)
		}
		return nil
	}
	f, err := l.openForReading(locations[0].segment)
	if err != nil {
		return err
	}
	defer f.Close()
	for i := range locations {
		p := &locations[i]
		if len(c.prefix) > 0 {
			prefix, err := p.readPrefix(f, len(c.prefix))
			if err != nil {
				return err
			}
			if !bytes.Equal(prefix, c.prefix) {
				continue
			}
		}
		data, err := p.readPrefix(f, c.bytesMax)
		if err != nil {
			return err
		}
		emit(p.index, data)
	}
	return nil
}

// readPrefix reads the first n bytes of an entry. If that is the whole entry, it verifies the checksum.
func (p *location) readPrefix(f File, n int) ([]byte, error) {
	n = min(n, int(p.size))
	end := int64(recordHeaderBytes + n)
	whole := n == int(p.size)
	if whole {
		end = encodedBytes(int64(n))
	}
	b := make([]byte, end)
	if m, err := f.ReadAt(b, int64(p.off)); err != nil && m < len(b) && !errors.Is(err, io.EOF) {
		return nil, err
	}
	rec, ok := p.key.parse(b, int64(p.off))
	if !ok || rec.index != p.index || rec.size != int64(p.size) || whole && !rec.checksumMatches(b[recordHeaderBytes:]) {
		return nil, &storage.CorruptError{Segment: p.number, Offset: int64(p.off), Reason: "an entry changed after it was written"}
	}
	return b[recordHeaderBytes:][:n], nil
}

// classifyReadError interprets an error that occurred while reading entries from p on. It returns ErrTruncated if
// Truncate removed the segment during the read, a CorruptError if the file is missing or damaged, and otherwise err.
func (l *Log) classifyReadError(p *location, err error) error {
	if l.isDamage(err) {
		return &storage.CorruptError{Segment: p.number, Offset: int64(p.off), Reason: reasonUnreadable(err)}
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	if !slices.Contains(l.segments, p.segment) {
		return storage.ErrTruncated
	}
	return &storage.CorruptError{Segment: p.number, Reason: reasonMissing}
}

// State implements storage.Log.
func (l *Log) State(slot uint8) []byte {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.states[slot] == nil {
		return nil
	}
	return append([]byte{}, l.states[slot]...)
}

// Parts implements storage.Sized. Each segment is one part.
func (l *Log) Parts() []storage.Part {
	l.mu.RLock()
	defer l.mu.RUnlock()
	parts := make([]storage.Part, len(l.segments))
	for i, s := range l.segments {
		length := s.length
		if s == l.active() {
			length = l.end()
		}
		parts[i].Bytes = uint64(length)
		if len(s.entries) > 0 {
			parts[i].First, parts[i].Last = s.first(), s.last()
		}
	}
	return parts
}

// First implements storage.Log.
func (l *Log) First() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.first()
}

func (l *Log) first() uint64 {
	var first uint64
	for _, seg := range l.segments {
		if len(seg.entries) > 0 && (first == 0 || seg.first() < first) {
			first = seg.first()
		}
	}
	return first
}

// Last implements storage.Log.
func (l *Log) Last() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	var last uint64
	for _, seg := range l.segments {
		if len(seg.entries) > 0 {
			last = max(last, seg.last())
		}
	}
	return last
}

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
	places, err := l.locate(first, last, c)
	for len(places) > 0 && err == nil {
		n := 1
		for n < len(places) && places[n].segment == places[0].segment {
			n++
		}
		err = l.explain(&places[0], l.readSegment(places[:n], c, emit))
		places = places[n:]
	}
	return err
}

// locate returns the locations of the entries from first to last.
func (l *Log) locate(first, last uint64, c selection) (places []location, err error) {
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
				places = append(places, location{segment: seg, entry: e})
				continue
			}
			if data := l.buf[off+recordBytes:][:e.size]; bytes.HasPrefix(data, c.prefix) {
				data = data[:min(len(data), c.bytesMax)]
				places = append(places, location{entry: e, data: append(make([]byte, 0, len(data)), data...)})
			}
		}
	}
	byIndex := func(a, b location) int { return cmp.Compare(a.index, b.index) }
	if !slices.IsSortedFunc(places, byIndex) {
		slices.SortStableFunc(places, byIndex)
	}
	return places, nil
}

// readSegment calls emit with the selected bytes of entries in one segment.
func (l *Log) readSegment(places []location, c selection, emit func(index uint64, data []byte)) error {
	if places[0].segment == nil {
		for i := range places {
			emit(places[i].index, places[i].data)
		}
		return nil
	}
	f, err := l.opts.FS.Open(fileName(l.dir, places[0].number, suffix))
	if err != nil {
		return err
	}
	defer f.Close()
	for i := range places {
		p := &places[i]
		if len(c.prefix) > 0 {
			head, err := p.readHead(f, len(c.prefix))
			if err != nil {
				return err
			}
			if !bytes.Equal(head, c.prefix) {
				continue
			}
		}
		data, err := p.readHead(f, c.bytesMax)
		if err != nil {
			return err
		}
		emit(p.index, data)
	}
	return nil
}

// readHead reads the first n bytes of an entry. If that is the whole entry, it verifies the checksum.
func (p *location) readHead(f File, n int) ([]byte, error) {
	n = min(n, int(p.size))
	end := int64(recordBytes + n)
	whole := n == int(p.size)
	if whole {
		end = extent(int64(n))
	}
	b := make([]byte, end)
	if m, err := f.ReadAt(b, int64(p.off)); err != nil && m < len(b) && !errors.Is(err, io.EOF) {
		return nil, err
	}
	rec, ok := p.key.parse(b, int64(p.off))
	if !ok || rec.index != p.index || rec.size != int64(p.size) || whole && !rec.checksumMatches(b[recordBytes:]) {
		return nil, &storage.CorruptError{Segment: p.number, Offset: int64(p.off), Reason: "an entry changed after it was written"}
	}
	return b[recordBytes:][:n], nil
}

// explain turns an error of the file system that occurred while entries from p on were read into ErrTruncated if
// Truncate removed the segment during the read, and into a CorruptError if the file is lost or damaged.
func (l *Log) explain(p *location, err error) error {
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

// Parts implements storage.Sized. Each segment is one.
func (l *Log) Parts() []storage.Part {
	l.mu.RLock()
	defer l.mu.RUnlock()
	parts := make([]storage.Part, len(l.segments))
	for i, s := range l.segments {
		length := s.length
		if s == l.active() {
			length = l.end()
		}
		if parts[i].Bytes = uint64(length); len(s.entries) > 0 {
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

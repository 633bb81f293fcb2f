package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/internal/base/presence"
	"github.com/twothirds-bft/twothirds/storage"
)

const (
	bufferBytes  = 4 << 20   // the buffer is written to the file, unsynced, before it exceeds this
	reserveBytes = 16 << 20  // space allocated at a time; others may need the rest of the disk
	zeroBytes    = 256 << 10 // zeros written ahead at a time
	zeroBelow    = 64 << 10  // larger writes gain too little from zeros
	zeroAfter    = 4         // consecutive small writes before zeroing begins; between large writes, zeros would be wasted

	displacedSegments = 16 // a deleted active segment may grow to this many times SegmentBytes; then the log breaks
)

// Log is a storage.Log in a directory. Get one from [Create] or [Open].
type Log struct {
	dir  string
	opts Options
	id   uint64 // random, from Create
	lock io.Closer

	skipped []error      // damage that Open skipped
	present presence.Set // the segments
	sampled atomic.Pointer[sample]

	// Used by the writer only.
	synced   int64 // the file is durable up to here
	zeroed   int64 // zeros are written up to here
	small    int   // number of consecutive small writes so far
	reserved int64 // space is allocated up to here; nothing was ever written beyond
	limit    int64 // the segment is full here
	broken   error // wraps storage.ErrBroken; permanent

	// Shared with readers. Only the writer changes these fields, and holds mu while it does; it reads them without mu.
	mu       sync.RWMutex
	segments []*segment  // oldest first; the last is active
	file     *sharedFile // the active segment
	head     int64       // where the active segment's records begin
	flushed  int64       // the active segment is written to its file up to here
	buf      []byte      // the records after flushed
	states   [256][]byte
	closed   bool

	files files
}

var (
	_ storage.Log    = (*Log)(nil)
	_ storage.Joiner = (*Log)(nil)
	_ storage.Sized  = (*Log)(nil)
)

func (l *Log) active() *segment { return l.segments[len(l.segments)-1] }

// end returns the offset of the next record.
func (l *Log) end() int64 { return l.flushed + int64(len(l.buf)) }

// usable returns the error that prevents writing, or nil.
func (l *Log) usable() error {
	if l.closed {
		return storage.ErrClosed
	}
	return l.broken
}

// fail breaks the log permanently (spec R3).
func (l *Log) fail(err error) error {
	l.broken = fmt.Errorf("%w: %w", storage.ErrBroken, l.describeError(err))
	return l.broken
}

// Write implements storage.Log. It copies the records into a buffer, and accesses the disk only when the buffer (4 MB)
// or a segment is full.
func (l *Log) Write(recs []storage.Record) error {
	if err := l.usable(); err != nil {
		return err
	}
	for i := range recs {
		if err := checkSize(&recs[i], len(recs[i].Data)); err != nil {
			return err
		}
	}
	for i := range recs {
		if err := l.buffer(&recs[i], nil); err != nil {
			return err
		}
	}
	return nil
}

// WriteJoined implements storage.Joiner.
func (l *Log) WriteJoined(index uint64, head, tail []byte) error {
	if err := l.usable(); err != nil {
		return err
	}
	rec := storage.Record{Index: index, Data: head}
	if err := checkSize(&rec, len(head)+len(tail)); err != nil {
		return err
	}
	return l.buffer(&rec, tail)
}

func checkSize(rec *storage.Record, size int) error {
	if int64(size) <= sizeMax(rec.Slot) {
		return nil
	}
	return fmt.Errorf("%w: slot %d, index %d, %d bytes", storage.ErrTooLarge, rec.Slot, rec.Index, size)
}

// prepareFor makes space for a record of n bytes. If necessary, it creates a new segment or flushes the buffer.
func (l *Log) prepareFor(n int64) error {
	switch end := l.end(); {
	case end+n > l.limit && end > l.head:
		return l.roll()
	case int64(len(l.buf))+n > bufferBytes:
		return l.flush()
	}
	return nil
}

// buffer appends a record to the buffer and makes it visible to readers. The record's data is rec.Data followed by
// tail.
func (l *Log) buffer(rec *storage.Record, tail []byte) error {
	size := len(rec.Data) + len(tail)
	if err := l.prepareFor(encodedBytes(int64(size))); err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	off, seg := l.end(), l.active()
	l.buf = seg.key.appendRecord(l.buf, off, l.synced, kindRecord, *rec, tail...)
	if rec.Slot != 0 {
		l.setState(rec.Slot, rec.Data)
		return nil
	}
	seg.insert(entry{index: rec.Index, off: uint32(off), size: uint32(size)})
	return nil
}

// setState stores a copy of data. The copy is not nil, even if data is empty.
func (l *Log) setState(slot uint8, data []byte) {
	if l.states[slot] == nil {
		l.states[slot] = make([]byte, 0, len(data))
	}
	l.states[slot] = append(l.states[slot][:0], data...)
}

// Sync implements storage.Log: one write and one fdatasync.
func (l *Log) Sync() error {
	if err := l.usable(); err != nil {
		return err
	}
	if err := l.sync(); err != nil {
		return l.fail(err)
	}
	return nil
}

func (l *Log) sync() error {
	if err := l.flush(); err != nil {
		return err
	}
	if l.synced == l.flushed {
		return nil
	}
	if err := l.file.SyncData(); err != nil {
		return err
	}
	l.synced = l.flushed
	return nil
}

// flush writes the buffer to the file. Readers use the buffer until the write is complete.
func (l *Log) flush() error {
	if len(l.buf) == 0 {
		return nil
	}
	if err := l.reserveAhead(); err != nil {
		return err
	}
	if err := writeAt(l.file, l.buf, l.flushed); err != nil {
		return err
	}
	if err := l.zeroAhead(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flushed = l.end()
	if cap(l.buf) > 2*bufferBytes {
		l.buf = nil // it held one large record
	}
	l.buf = l.buf[:0]
	return nil
}

// reserveAhead allocates space when the buffer and the zeros after it exceed what is reserved.
func (l *Log) reserveAhead() error {
	end := max(l.end(), min(l.end()+zeroBytes, l.limit))
	if end <= l.reserved {
		return nil
	}
	from := l.reserved
	l.reserved = max(end, min(from+reserveBytes, l.limit))
	return reserve(l.file, from, l.reserved)
}

var zeros [zeroBytes]byte

// zeroAhead writes zeros where the next records will go, if recent writes were small and have used up the previous
// zeros. The first write to preallocated space costs the file system a journal entry in the next sync. With zeroing,
// that happens once for many syncs, and a sync of 4 to 64 KB takes two thirds of the time. The space already reads as
// zeros, so recovery sees no difference.
func (l *Log) zeroAhead() error {
	end := l.end()
	l.small++
	if len(l.buf) > zeroBelow {
		l.small = 0
	}
	if end <= l.zeroed || l.small < zeroAfter || end >= l.limit {
		return nil
	}
	until := min(end+zeroBytes, l.limit)
	l.zeroed = until
	if err := writeAt(l.file, zeros[:until-end], end); !isFull(err) {
		return err
	}
	return nil
}

// roll makes the active segment durable and then creates the next one. If the directory has lost the active segment,
// that grows instead. See the package documentation.
func (l *Log) roll() error {
	if l.displaced() {
		l.limit = l.end() + l.opts.SegmentBytes
		if l.limit > min(displacedSegments*l.opts.SegmentBytes, 2*segmentBytesMax) {
			return fmt.Errorf("%s has been deleted or replaced, and cannot grow any further", l.activePath())
		}
		return l.flush()
	}
	if err := l.sync(); err != nil {
		return err
	}
	full := l.file
	if err := l.createSegment(l.active().number+1, l.flushed); err != nil {
		return err
	}
	if n := len(l.segments); n > cachedSegments {
		l.uncache(l.segments[n-cachedSegments-1])
	}
	return full.Close()
}

// Truncate implements storage.Log. It deletes the oldest segments in which all entries are below before. It syncs the
// directory after each, so that a crash leaves no gap. A segment whose file is already gone counts as deleted.
func (l *Log) Truncate(before uint64) error {
	if err := l.usable(); err != nil {
		return err
	}
	for oldest := l.segments[0]; l.removable(oldest, before) && !l.displaced(); oldest = l.segments[0] {
		if err := l.sync(); err != nil {
			return l.fail(err)
		}
		l.mu.Lock()
		l.segments = slices.Delete(l.segments, 0, 1)
		l.mu.Unlock()
		name := fileName(l.dir, oldest.number, suffix)
		l.present.Forget(name)
		if err := l.opts.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return l.fail(err)
		}
		if err := syncDir(l.opts.FS, l.dir); err != nil {
			return l.fail(err)
		}
	}
	return nil
}

func (l *Log) removable(s *segment, before uint64) bool {
	return s != l.active() && (len(s.entries) == 0 || s.last() < before)
}

// Close implements storage.Log. It writes a mark after the last record, which proves that all records before it were
// durable.
func (l *Log) Close() error {
	if l.closed {
		return storage.ErrClosed
	}
	err := l.broken
	if err == nil {
		err = l.writeMark()
	}
	l.closeFiles()
	l.present.Clear()
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	return cmp.Or(err, l.file.Close(), l.lock.Close())
}

func (l *Log) writeMark() error {
	if err := l.sync(); err != nil || l.end() == l.head {
		return err
	}
	l.mu.Lock()
	l.buf = l.active().key.appendRecord(l.buf, l.end(), l.synced, kindMark, storage.Record{})
	l.mu.Unlock()
	return l.sync()
}

package wal

import (
	"cmp"
	"io"
	"slices"

	"github.com/twothirds-bft/twothirds/storage"
)

// entry is the position of an entry in its segment. The log keeps one in memory for every entry: 16 bytes each.
type entry struct {
	index uint64
	off   uint32
	size  uint32
}

func compareIndex(e entry, index uint64) int { return cmp.Compare(e.index, index) }

// segment is one file of the log.
type segment struct {
	number  uint64
	key     key
	length  int64   // length of its file; set once the segment has a successor
	entries []entry // by index, and within an index in the order of writing
}

func (s *segment) first() uint64 { return s.entries[0].index }
func (s *segment) last() uint64  { return s.entries[len(s.entries)-1].index }

// insert inserts an entry after those with the same index. Indexes are ascending, except after view changes, so its
// position is at or near the end.
func (s *segment) insert(e entry) {
	if len(s.entries) == 0 || s.last() <= e.index {
		s.entries = append(s.entries, e)
		return
	}
	at, _ := slices.BinarySearchFunc(s.entries, e.index+1, compareIndex) // no overflow: last() is larger
	s.entries = slices.Insert(s.entries, at, e)
}

// sort sorts entries that were appended in the order of writing.
func (s *segment) sort() {
	byIndex := func(a, b entry) int { return cmp.Compare(a.index, b.index) }
	if !slices.IsSortedFunc(s.entries, byIndex) {
		slices.SortStableFunc(s.entries, byIndex)
	}
}

// between returns the entries from index first to last.
func (s *segment) between(first, last uint64) []entry {
	if len(s.entries) == 0 || last < s.first() || first > s.last() {
		return nil
	}
	from, _ := slices.BinarySearchFunc(s.entries, first, compareIndex)
	to := from
	for to < len(s.entries) && s.entries[to].index <= last {
		to++
	}
	return s.entries[from:to]
}

// createSegment creates the next segment and makes it the active one. The segment and its head are durable before it is
// renamed, and it is written to only after that. previous is the end of the active segment, which must be complete and
// durable.
func (l *Log) createSegment(number uint64, previous int64) error {
	seg := &segment{number: number, key: newKey(l.id, number)}
	head := l.appendHead(make([]byte, segmentHeaderBytes), seg.key)
	segmentHeader{number: number, log: l.id, head: int64(len(head)), previous: previous}.encode(head)

	temp, name := fileName(l.dir, number, suffixTemp), fileName(l.dir, number, suffix)
	f, err := l.opts.FS.Create(temp)
	if err != nil {
		return err
	}
	l.limit = int64(len(head)) + l.opts.SegmentBytes
	l.reserved = min(int64(len(head))+reserveBytes, l.limit)
	if err := firstError(
		func() error { return reserve(f, 0, l.reserved) },
		func() error { return writeAt(f, head, 0) },
		f.Sync,
		func() error { return l.opts.FS.Rename(temp, name) },
		func() error { return syncDir(l.opts.FS, l.dir) },
	); err != nil {
		_ = f.Close()
		_ = l.opts.FS.Remove(temp) // it uses space that may be needed
		return err
	}
	l.present.Add(name)
	l.synced, l.zeroed = int64(len(head)), int64(len(head))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.file = &sharedFile{File: f}
	if len(l.segments) > 0 && l.active().number+1 == number {
		l.active().length = previous
	}
	l.segments = append(l.segments, seg)
	l.head, l.flushed = int64(len(head)), int64(len(head))
	return nil
}

// appendHead appends the newest value of every state.
func (l *Log) appendHead(buf []byte, k key) []byte {
	for slot, state := range l.states {
		if state != nil {
			buf = k.appendRecord(buf, int64(len(buf)), 0, kindRecord, storage.Record{Slot: uint8(slot), Data: state})
		}
	}
	return buf
}

// firstError calls the steps in order until one fails, and returns its error.
func firstError(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// writeAt writes b and treats a short write as an error.
func writeAt(f File, b []byte, off int64) error {
	n, err := f.WriteAt(b, off)
	if err == nil && n < len(b) {
		err = io.ErrShortWrite
	}
	return err
}

// syncDir makes the names of the files in a directory durable.
func syncDir(fsys FS, dir string) error {
	d, err := fsys.OpenDir(dir)
	if err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		_ = d.Close()
		return dirSyncError{err}
	}
	return d.Close()
}

// dirSyncError is the error of a directory's sync. Unlike a failure to open the directory, it may have lost changes.
type dirSyncError struct{ error }

func (e dirSyncError) Unwrap() error { return e.error }

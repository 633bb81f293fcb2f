// Package memory implements a storage.Log in memory, for tests and simulations. [Log.Crash] simulates a power failure
// that keeps a given number of unsynced records. [Log.Reopen] returns the surviving log, for the replica's restart.
// [Log.FailSync] simulates a disk failure.
//
// The package is deterministic: it uses no randomness, timers or goroutines. A call takes tens of nanoseconds, and
// allocates rarely.
package memory

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/storage"
)

// Records are copied into arenas. Each arena is twice as large as the previous one, within these bounds.
const (
	arenaBytesMin = 512
	arenaBytesMax = 16 << 10
)

// Log is a storage.Log in memory. Its Truncate removes all entries below the given index.
type Log struct {
	mu       sync.Mutex
	durable  image
	unsynced []storage.Record // written since the last successful Sync, oldest first
	arena    []byte           // records are copied into it
	syncErr  error            // returned by the next sync
	broken   error
	closed   bool
	reopened bool
	files    map[string][]byte // committed, by name; their content never changes
	failed   map[string]error  // committed files whose sync failed, until they are removed or replaced
}

// image is the content of the simulated disk.
type image struct {
	entries []storage.Record // by index; those of one index in the order of writing
	states  [][]byte         // by slot; nil if never written
}

var (
	_ storage.Log   = (*Log)(nil)
	_ storage.Sized = (*Log)(nil)
)

// New returns an empty log.
func New() *Log { return new(Log) }

// Write implements storage.Log.
func (l *Log) Write(recs []storage.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	for i := range recs {
		size, limit := len(recs[i].Data), storage.StateBytesMax
		if recs[i].Slot == 0 {
			limit = storage.EntryBytesMax
		}
		if size > limit {
			return fmt.Errorf("%w: slot %d, index %d, %d bytes", storage.ErrTooLarge, recs[i].Slot, recs[i].Index, size)
		}
	}
	for _, rec := range recs {
		rec.Data = l.copyData(rec.Data)
		l.unsynced = append(l.unsynced, rec)
	}
	return nil
}

// copyData copies b to memory that is never overwritten.
func (l *Log) copyData(b []byte) []byte {
	if len(b) == 0 {
		return []byte{}
	}
	if len(b) > cap(l.arena)-len(l.arena) {
		size := min(max(2*cap(l.arena), arenaBytesMin), arenaBytesMax)
		l.arena = make([]byte, 0, max(size, len(b)))
	}
	at := len(l.arena)
	l.arena = append(l.arena, b...)
	return l.arena[at:]
}

// usable returns the error that prevents writing, or nil.
func (l *Log) usable() error {
	if l.closed {
		return storage.ErrClosed
	}
	return l.broken
}

// Sync implements storage.Log.
func (l *Log) Sync() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.sync()
}

func (l *Log) sync() error {
	if l.syncErr != nil {
		l.broken = fmt.Errorf("%w: %w", storage.ErrBroken, l.syncErr)
		return l.broken
	}
	l.persist(len(l.unsynced))
	return nil
}

// persist makes the first n unsynced records durable and drops the others.
func (l *Log) persist(n int) {
	for _, rec := range l.unsynced[:n] {
		l.durable.apply(rec)
	}
	clear(l.unsynced)
	l.unsynced = l.unsynced[:0]
}

func (m *image) apply(rec storage.Record) {
	if slot := int(rec.Slot); slot != 0 {
		for len(m.states) <= slot {
			m.states = append(m.states, nil)
		}
		m.states[slot] = rec.Data
		return
	}
	at := len(m.entries)
	for at > 0 && m.entries[at-1].Index > rec.Index { // indexes are ascending, except after view changes
		at--
	}
	m.entries = slices.Insert(m.entries, at, rec)
}

// Entries implements storage.Log.
func (l *Log) Entries(index uint64, prefix ...byte) (found [][]byte, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list, err := l.between(index, index)
	for _, rec := range list {
		if bytes.HasPrefix(rec.Data, prefix) {
			found = append(found, clone(rec.Data))
		}
	}
	return found, err
}

// Heads implements storage.Log.
func (l *Log) Heads(first, last uint64, n int) ([]storage.Record, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list, err := l.between(first, last)
	for i := range list {
		list[i].Data = clone(list[i].Data[:min(len(list[i].Data), n)])
	}
	return list, err
}

// between returns the entries from index first to last. Their data belongs to the log.
func (l *Log) between(first, last uint64) (found []storage.Record, err error) {
	if l.closed {
		return nil, storage.ErrClosed
	}
	if first < l.first() {
		return nil, storage.ErrTruncated
	}
	at, _ := slices.BinarySearchFunc(l.durable.entries, first, compareIndex)
	for ; at < len(l.durable.entries) && l.durable.entries[at].Index <= last; at++ {
		found = append(found, l.durable.entries[at])
	}
	for _, rec := range l.unsynced {
		if rec.Slot == 0 && first <= rec.Index && rec.Index <= last {
			found = append(found, rec)
		}
	}
	slices.SortStableFunc(found, func(a, b storage.Record) int { return cmp.Compare(a.Index, b.Index) })
	return found, nil
}

func compareIndex(rec storage.Record, index uint64) int { return cmp.Compare(rec.Index, index) }

// clone copies b. The copy is not nil, even if b is empty.
func clone(b []byte) []byte { return append(make([]byte, 0, len(b)), b...) }

// State implements storage.Log.
func (l *Log) State(slot uint8) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, rec := range slices.Backward(l.unsynced) {
		if slot != 0 && rec.Slot == slot {
			return clone(rec.Data)
		}
	}
	if int(slot) >= len(l.durable.states) || l.durable.states[slot] == nil {
		return nil
	}
	return clone(l.durable.states[slot])
}

// First implements storage.Log.
func (l *Log) First() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first()
}

func (l *Log) first() uint64 {
	var first uint64
	if len(l.durable.entries) > 0 {
		first = l.durable.entries[0].Index
	}
	for _, rec := range l.unsynced {
		if rec.Slot == 0 && (first == 0 || rec.Index < first) {
			first = rec.Index
		}
	}
	return first
}

// Last implements storage.Log.
func (l *Log) Last() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	var last uint64
	if n := len(l.durable.entries); n > 0 {
		last = l.durable.entries[n-1].Index
	}
	for _, rec := range l.unsynced {
		if rec.Slot == 0 {
			last = max(last, rec.Index)
		}
	}
	return last
}

// Parts implements storage.Sized. It reports all entries as one part, although Truncate removes entries individually.
func (l *Log) Parts() []storage.Part {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := storage.Part{First: l.first()}
	for _, list := range [][]storage.Record{l.durable.entries, l.unsynced} {
		for i := range list {
			all.Last, all.Bytes = max(all.Last, list[i].Index), all.Bytes+uint64(len(list[i].Data))
		}
	}
	return []storage.Part{all}
}

// Truncate implements storage.Log.
func (l *Log) Truncate(before uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if first := l.first(); first == 0 || first >= before {
		return nil
	}
	if err := l.sync(); err != nil {
		return err
	}
	n, _ := slices.BinarySearchFunc(l.durable.entries, before, compareIndex)
	l.durable.entries = slices.Delete(l.durable.entries, 0, n)
	return nil
}

// Close implements storage.Log. Closing a broken log loses its unsynced records; to keep some of them, call Crash
// instead.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return storage.ErrClosed
	}
	err := l.broken
	if err == nil {
		err = l.sync()
	}
	l.end(0)
	return err
}

// end closes the log and keeps the first keep of the unsynced records.
func (l *Log) end(keep int) {
	l.persist(keep)
	l.closed = true
}

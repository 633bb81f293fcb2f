package logstore

import (
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// Compact gives up the blocks below first (spec C5). RemoveOldest then frees their space. The log says from which block
// on it has all blocks before anything is removed (spec R1).
func (s *Store) Compact(first message.Seq) error {
	s.RaiseFirst(first)
	return s.write(s.appendFirst(nil))
}

// appendFirst appends the record of the first block, if that has changed.
func (s *Store) appendFirst(recs []storage.Record) []storage.Record {
	first := s.First()
	if first == s.savedFirst {
		return recs
	}
	s.savedFirst = first
	return append(recs, numberRecord(slotFirst, uint64(first)))
}

// RemoveOldest removes the oldest part of the log and returns its size. It returns 0 once no further part ends below
// block before, and removes everything at once if the log does not know its parts.
func (s *Store) RemoveOldest(before message.Seq) (freed uint64, err error) {
	defer s.measure()
	if parts := s.Parts(); len(parts) > 1 && parts[0].Last+1 < uint64(before) {
		err = s.log.Truncate(parts[0].Last + 1)
		if len(s.Parts()) < len(parts) { // a log may keep entries, as package wal does if its directory is lost
			freed = parts[0].Bytes
		}
		return freed, durability(err)
	}
	return 0, durability(s.log.Truncate(uint64(before)))
}

// Parts returns the parts of the log, if it knows their sizes.
func (s *Store) Parts() []storage.Part {
	if sized, ok := s.log.(storage.Sized); ok {
		return sized.Parts()
	}
	return nil
}

// Written returns the number of bytes that were written since the log was opened.
func (s *Store) Written() uint64 { return s.written.Load() }

// Size returns the size of the log in bytes without touching the log, or 0 if the log does not know its size. It is
// measured at each checkpoint and each compaction, and what was written since is added.
func (s *Store) Size() uint64 {
	if _, ok := s.log.(storage.Sized); !ok {
		return 0
	}
	return s.size.Load() + s.Written()
}

func (s *Store) measure() {
	size := uint64(0)
	for _, p := range s.Parts() {
		size += p.Bytes
	}
	s.size.Store(size - s.Written()) // may wrap around, which Size reverses
}

// FreeBytes returns the free space on the log's disk, if the log has such a method. It does not wait for a write.
func (s *Store) FreeBytes() (free int64, known bool) {
	if log, ok := s.log.(interface{ FreeBytes() (int64, bool) }); ok {
		return log.FreeBytes()
	}
	return 0, false
}

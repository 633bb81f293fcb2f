// Package storage defines the interface of a replica's write-ahead log (spec N7, R1, R2, R3). Package wal implements it
// in files, package memory implements it in memory with simulated crashes, and package storagetest tests any
// implementation.
//
// The log holds two kinds of records in one sequence of writes. An entry is a record in slot 0. It has an index, which
// the engine uses for the sequence number. Several entries may have the same index, because blocks that a view change
// replaces must stay in the log (spec V5). A state is a record in one of the slots 1 to 255. Only the newest value of
// each slot is kept; examples are the view and the highest certificate. Because all records form one sequence, one sync
// covers a whole iteration of the engine's loop, and a crash always leaves a prefix of the written records.
//
// Call Write and Sync before sending any message that depends on the records. A replica that forgets a vote may
// contradict it later, which is a Byzantine fault.
package storage

import "slices"

// Size limits of one record. They bound the memory that a log uses, even when it reads damaged data.
const (
	// EntryBytesMax is the largest Data of an entry, in bytes.
	EntryBytesMax = 64 << 20
	// StateBytesMax is the largest Data of a state, in bytes. It is smaller because logs keep states in memory, and may
	// copy them when they truncate.
	StateBytesMax = 4 << 20
)

// Record is an entry or a state to be written.
type Record struct {
	// Slot is 0 for an entry, and 1 to 255 for a state.
	Slot uint8
	// Index is the position of an entry, from 1 on. Indexes may come in any order and more than once. States do not use
	// it.
	Index uint64
	// Data is the content: opaque, possibly empty, at most EntryBytesMax or StateBytesMax bytes.
	Data []byte
}

// Log is a durable log. Only one goroutine may call Write, Sync, Truncate and Close. Any number of goroutines may call
// the other methods at the same time; they see every record whose Write has returned, durable or not.
//
// An I/O error is permanent: after a write, sync or removal that failed, Write, Sync, Truncate and Close return
// [ErrBroken]. Nothing is retried, because the kernel marks a page that it failed to write as clean, and the next sync
// would succeed without it (spec R3). Whether the records since the last successful Sync survive is known only when the
// log is opened again. A closed log returns [ErrClosed].
type Log interface {
	// Write appends records in the order given. They are durable once the next Sync has returned nil; a crash before
	// that keeps any prefix of them. The caller may reuse Data as soon as Write returns. If a record is too large, none
	// is written, the error is [ErrTooLarge], and the log stays usable.
	Write(recs []Record) error

	// Sync makes all written records durable. If there are none since the last Sync, it does nothing.
	Sync() error

	// Entries returns the entries at an index that begin with prefix, oldest first, or nil if there are none. The
	// caller owns the slices. Of the other entries, only the length of the prefix is read, so a small entry is cheap to
	// read even if a large one has the same index. Below First, the error is [ErrTruncated]. Damage found while reading
	// is returned as a [CorruptError] and does not break the log.
	Entries(index uint64, prefix ...byte) ([][]byte, error)

	// Heads returns the first n bytes of the entries from index first to last, by index and then oldest first, and
	// reads no more than that. Its errors are those of Entries, but damage to an entry that is longer than n may go
	// unnoticed, even in the bytes returned.
	Heads(first, last uint64, n int) ([]Record, error)

	// State returns a copy of the newest value of a slot: nil if there is none, empty but not nil if it is empty. It
	// also works after Close.
	State(slot uint8) []byte

	// First returns the lowest index that holds an entry, 0 if there are no entries.
	First() uint64

	// Last returns the highest index that holds an entry, 0 if there are no entries.
	Last() uint64

	// Truncate compacts the log by removing entries below an index. It may keep some of them, and Entries then still
	// returns them. It never removes a state, or an entry at or above before. It first makes all written records
	// durable, so a crash cannot remove the entries and lose the record that justified their removal (spec R1).
	Truncate(before uint64) error

	// Close makes all written records durable, unless the log is broken, and releases files and locks, even if it
	// returns an error. A second Close returns ErrClosed.
	Close() error
}

// Sized is an optional interface of a Log that reports its disk usage.
type Sized interface {
	// Parts returns the parts of the log, oldest first. Truncate removes only whole parts.
	Parts() []Part
}

// Part describes a unit of a log's storage, such as a segment file.
type Part struct {
	First, Last uint64 // lowest and highest index of an entry in it, 0 if it has none
	Bytes       uint64 // disk usage
}

// Joiner is an optional interface of a Log that accepts an entry in two pieces. It lets the caller put a few bytes in
// front of a large entry without copying the entry.
type Joiner interface {
	// WriteJoined is like Write with one entry whose Data is head followed by tail.
	WriteJoined(index uint64, head, tail []byte) error
}

// WriteJoined writes an entry whose Data is head followed by tail. It uses [Joiner] if the log implements it.
func WriteJoined(log Log, index uint64, head, tail []byte) error {
	if log, ok := log.(Joiner); ok {
		return log.WriteJoined(index, head, tail)
	}
	return log.Write([]Record{{Index: index, Data: slices.Concat(head, tail)}})
}

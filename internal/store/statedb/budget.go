package statedb

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
)

// shares divides the memory of a database.
type shares struct {
	values   int64 // the cache of values, and the filter of keys
	pebble   int64 // Pebble's cache of blocks, from which it also takes its memtables
	memTable int64 // the size of one of those
}

// The limits of a memtable. A larger one saves compactions, but a start after a kill has to replay it.
const (
	memTableMin = 1 << 20
	memTableMax = 64 << 20
)

// shares returns the division that the options ask for (ADR 104). Of a small budget, Pebble gets most, because large
// memtables save more than cached values do. Of a large one, values get three quarters, because a lookup in Pebble is
// slow even if its blocks are cached.
//
// Budgets of 32, 192, 512 and 2,048 MiB give values and their filter 10, 58, 288 and 1,536 MiB. Without cgo, Pebble's
// memory is on the heap and counts twice, so 512 MiB give only 154. Memtables reach their full size at 320 MiB, or 640 MiB
// without cgo. A cached entry takes about 30 bytes more than its key and value, and at most 512 KiB. Each MiB of this share
// lets the filter serve about 16,000 keys. Delayed writes add up to 32 MiB to the budget, and a slow disk can add a third.
func (o Options) shares() shares {
	if o.CacheBytes != 0 {
		return shares{values: o.CacheBytes / 2, pebble: o.CacheBytes, memTable: flushedMin}
	}
	budget := cmp.Or(o.Budget, limits.StateBytes())
	cost := int64(1) // of a byte of Pebble, in resident memory
	if pebbleOnHeap {
		cost = 2 // garbage may grow as large as the heap in use
	}
	memTable := min(max(budget/5/cost, memTableMin), memTableMax)
	pebble := max(memTable*7/2, budget/4/cost)
	return shares{values: max(budget-pebble*cost, 0), pebble: pebble, memTable: memTable}
}

// filter returns the part of values that the filter of keys may use.
func (s shares) filter() int64 { return s.values / 16 }

// delayed returns the size up to which a commit may be delayed.
func (s shares) delayed() int { return int(min(max(s.values/32, commitBytes), 16<<20)) }

// outsideHeap returns the bytes that Go's soft memory limit does not count.
func (s shares) outsideHeap() int64 {
	if pebbleOnHeap {
		return s.values
	}
	return s.values + s.pebble
}

// flushedMin is how much is written between two flushes, unless the state or its budget calls for another amount.
const flushedMin = 8 << 20

// flushing counts the bytes that commits have written since flushEarly has last flushed.
type flushing struct{ written, due int64 }

// flushEarly keeps a memtable below half the size of the state, so that a small state needs little memory and a short
// log whatever its budget. Only the commit's goroutine calls it.
func (d *DB) flushEarly(written int) error {
	f := &d.flushing
	f.written += int64(written)
	if f.written < max(f.due, flushedMin) {
		return nil
	}
	stored, err := d.pebble.EstimateDiskUsage([]byte(firstKey), []byte(End))
	f.due = max(int64(stored/2), flushedMin)
	if err != nil || f.written < f.due {
		return err
	}
	f.written = 0
	if f.due < d.options.shares().memTable {
		_, err = d.pebble.AsyncFlush()
	}
	return err
}

// SetBudget changes Options.Budget, for which it reopens the database. It does not apply if Options.CacheBytes is set.
func (d *DB) SetBudget(bytes int64) (applies bool, err error) {
	d.awaitCommit()
	before := d.options.shares()
	d.options.Budget = bytes
	if d.memory != nil || d.options.shares() == before {
		return d.options.CacheBytes == 0, nil
	}
	return true, cmp.Or(d.Sync(), d.reopen())
}

// Inherit takes over what OnScrubFailure and SetBudget have set in another database, which may be closed. Err reports a
// failure.
func (d *DB) Inherit(old *DB) {
	old.scrub.mu.Lock()
	report := old.scrub.onFailure
	old.scrub.mu.Unlock()
	d.OnScrubFailure(report)
	for range d.frozen.Range {
		return // a new budget would cancel this snapshot
	}
	_, _ = d.SetBudget(old.options.Budget)
}

// Lookups returns how many reads of stored entries the cache of values or the filter of keys has answered, and how many
// they have not. Any goroutine may call it.
func (d *DB) Lookups() (hits, misses uint64) { return d.hits.Load(), d.misses.Load() }

// CompactionBacklog returns the bytes that Pebble has yet to compact, by its own estimate. Any goroutine may call it.
func (d *DB) CompactionBacklog() (bytes uint64, known bool) {
	if !d.streaming.TryRLock() { // the database is being closed or replaced
		return 0, false
	}
	defer d.streaming.RUnlock()
	if d.pebble == nil {
		return 0, false
	}
	return d.pebble.Metrics().Compact.EstimatedDebt, true
}

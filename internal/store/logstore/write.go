package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
)

// Write writes the records of the core's outputs, after those that were queued for the next write. It syncs the log if
// sync is set or a session table was among them, and reports whether it did. members are those with which the replica
// started.
func (s *Store) Write(batch []core.Output, members *message.Members, sync bool) (synced bool, err error) {
	recs, table := s.deferred.take()
	s.unsynced = s.unsynced || len(recs) > 0
	recs = s.appendFirst(recs)
	if slices.ContainsFunc(batch, hasDiverged) {
		recs = append(recs, storage.Record{Slot: slotProgram}) // its results were wrong, so the next start may have others (spec X9)
	}
	checkpoint := false
	for i := range batch {
		for k := range batch[i].Persist {
			rec := &batch[i].Persist[k]
			if recs, err = s.add(recs, rec, members); err != nil {
				return false, err
			}
			checkpoint = checkpoint || rec.Kind == core.RecordStable
		}
	}
	if err := s.write(recs); err != nil {
		return false, err
	}
	if checkpoint {
		s.measure()
	}
	if !sync && table == 0 {
		return false, nil
	}
	s.unsynced = false
	if err = durability(s.log.Sync()); err == nil && table != 0 {
		s.savedTable.Store(uint64(table))
	}
	return true, err
}

func hasDiverged(o core.Output) bool {
	_, diverged := errors.AsType[*core.DivergedError](o.Fault)
	return diverged
}

// HasUnsyncedResults reports whether Write has written results and not synced them. Only its goroutine may ask.
func (s *Store) HasUnsyncedResults() bool { return s.unsynced }

// add appends a record of the core to those that are to be written. A block is written at once, after them, so that the
// log copies its payload from where it is.
func (s *Store) add(recs []storage.Record, rec *core.Record, members *message.Members) ([]storage.Record, error) {
	if rec.Kind != core.RecordBlock {
		recs, err := s.encode(recs, rec, members)
		if err != nil {
			return nil, fmt.Errorf("pbft: internal error, please report it: record without an encoding: %w", err)
		}
		return recs, nil
	}
	h, raw := &rec.Block.Header, rec.Block.Payload.Raw
	head, err := wire.AppendBlockBefore(append(make([]byte, 0, 1+wire.BlockHeadMax+binary.MaxVarintLen32), entryBlock), rec.Parent, h, raw)
	if err != nil {
		return nil, fmt.Errorf("pbft: internal error, please report it: block without an encoding: %w", err)
	}
	if err := s.write(recs); err != nil {
		return nil, err
	}
	s.written.Add(uint64(len(raw)))
	return nil, durability(storage.WriteJoined(s.log, uint64(h.Seq), head, raw))
}

// Flush makes the queued results durable. It must not be called while another goroutine writes.
func (s *Store) Flush() error {
	if recs := s.deferred.takeResults(); len(recs) > 0 {
		return s.save(recs...)
	}
	return nil
}

func (s *Store) write(recs []storage.Record) error {
	if len(recs) == 0 {
		return nil
	}
	size := 0
	for i := range recs {
		size += len(recs[i].Data)
	}
	s.written.Add(uint64(size))
	return durability(s.log.Write(recs))
}

// save writes records and syncs the log.
func (s *Store) save(recs ...storage.Record) error {
	if err := s.write(recs); err != nil {
		return err
	}
	return durability(s.log.Sync())
}

// durability wraps an error of the log in ErrDurability.
func durability(err error) error {
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDurability, err)
	}
	return nil
}

// deferred holds the records that wait for the next write, because they are not worth a sync of their own.
type deferred struct {
	mu         sync.Mutex
	next, last resultBuffer // the memory of last is used again
	tables     []storage.Record
	table      message.Seq // the block of the newest table in tables
}

// resultBuffer holds results as log records, whose data lie in buf.
type resultBuffer struct {
	buf  []byte
	recs []storage.Record
}

// resultBufferMax bounds the buffer that is kept for later blocks, in bytes.
const resultBufferMax = 1 << 20

func (d *deferred) put(recs ...storage.Record) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.next.recs = append(d.next.recs, recs...)
}

func (d *deferred) putTable(seq message.Seq, recs []storage.Record) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tables, d.table = append(d.tables, recs...), seq
}

// take returns all waiting records, and the block of the newest session table among them or 0. The tables are taken
// first, so that the results of their blocks are never left behind.
func (d *deferred) take() ([]storage.Record, message.Seq) {
	d.mu.Lock()
	tables, table := d.tables, d.table
	d.tables, d.table = nil, 0
	d.mu.Unlock()
	return append(d.takeResults(), tables...), table
}

// takeResults returns the waiting records except for session tables. They are valid until the next call.
func (d *deferred) takeResults() []storage.Record {
	b := &d.last
	clear(b.recs)
	if b.recs, b.buf = b.recs[:0], b.buf[:0]; cap(b.buf) > resultBufferMax {
		b.buf = nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.next, d.last = d.last, d.next
	return d.last.recs
}

package logstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/storage"
)

// The log keeps session tables for a durable application, which resumes from one of them (spec X7). A log that keeps no
// files also has the snapshots of a volatile application, each beside the session table of its block.

// PutTable queues the session table after a block for the next write, which then syncs. snapshot is nil, or the
// application's digest followed by its snapshot. tables lists all blocks whose tables count from then on.
func (s *Store) PutTable(seq message.Seq, table *session.Table, snapshot []byte, tables []message.Seq) {
	var recs []storage.Record
	if snapshot != nil {
		recs = chunked(seq, entrySnapshot, snapshot)
	}
	s.deferred.putTable(seq, append(append(recs, tableRecords(seq, table)...), tablesRecord(tables)))
}

// SaveTable makes the session table after a block durable, as the only one that counts.
func (s *Store) SaveTable(seq message.Seq, table *session.Table) error {
	return s.save(append(tableRecords(seq, table), tablesRecord([]message.Seq{seq}))...)
}

// StageTable is like SaveTable, but writes nothing before the next Flush. If table is nil, none counts from then on.
func (s *Store) StageTable(seq message.Seq, table *session.Table) {
	s.deferred.put(tablesRecord(nil)) // first, because a crash may cut short a table that replaces one of the same block
	if table != nil {
		s.deferred.put(append(tableRecords(seq, table), tablesRecord([]message.Seq{seq}))...)
		s.savedTable.Store(uint64(seq))
	}
}

// KeepTables makes durable which of the session tables in the log count.
func (s *Store) KeepTables(tables []message.Seq) error {
	if n := len(tables); n > 0 {
		s.savedTable.Store(uint64(tables[n-1]))
	}
	if slices.Equal(tables, s.Tables()) {
		return nil
	}
	return s.save(tablesRecord(tables))
}

// Tables returns the blocks whose session tables count, in ascending order.
func (s *Store) Tables() (list []message.Seq) {
	for b := s.log.State(slotTables); len(b) >= 8; b = b[8:] {
		list = append(list, message.Seq(binary.BigEndian.Uint64(b)))
	}
	return list
}

// SavedTable returns the block of the newest session table that is durable.
func (s *Store) SavedTable() message.Seq { return message.Seq(s.savedTable.Load()) }

// Table reads the session table after a block, and the members' version offers. offers is nil if an earlier release
// wrote the table.
func (s *Store) Table(seq message.Seq, cfg session.Config) (table *session.Table, offers []byte, err error) {
	entries, err := s.log.Entries(uint64(seq))
	if err != nil {
		return nil, nil, readError(seq, err)
	}
	if list := newest(entries, entryOffers); list != nil {
		offers = list[0]
	}
	table, err = session.Restore(cfg, bytes.Join(newest(entries, entryTable), nil))
	return table, offers, err
}

// Snapshot returns the digest and the stream of the snapshot after a block.
func (s *Store) Snapshot(seq message.Seq) (state message.Digest, stream io.Reader, err error) {
	entries, err := s.log.Entries(uint64(seq))
	if err != nil {
		return state, nil, readError(seq, err)
	}
	var chunks []io.Reader
	for _, c := range newest(entries, entrySnapshot) {
		chunks = append(chunks, bytes.NewReader(c))
	}
	stream = io.MultiReader(chunks...)
	if _, err := io.ReadFull(stream, state[:]); err != nil {
		return state, nil, fmt.Errorf("pbft: snapshot %d in the log: %w", seq, err)
	}
	return state, stream, nil
}

func tableRecords(seq message.Seq, table *session.Table) []storage.Record {
	offers := storage.Record{Index: uint64(seq), Data: table.AppendOffers([]byte{entryOffers})}
	return append(chunked(seq, entryTable, table.AppendSnapshot(nil)), offers)
}

func tablesRecord(list []message.Seq) storage.Record {
	data := make([]byte, 0, 8*len(list))
	for _, seq := range list {
		data = binary.BigEndian.AppendUint64(data, uint64(seq))
	}
	return storage.Record{Slot: slotTables, Data: data}
}

// chunkBytes is how much of a long value one entry of the log holds.
const chunkBytes = 1 << 20

// chunked splits a value into entries, because it may be longer than one entry can be.
func chunked(seq message.Seq, kind byte, value []byte) (recs []storage.Record) {
	for first := true; first || len(value) > 0; first = false {
		n := min(len(value), chunkBytes)
		recs = append(recs, storage.Record{Index: uint64(seq), Data: append([]byte{kind}, value[:n]...)})
		kind, value = entryMore, value[n:]
	}
	return recs
}

// newest returns the chunks of the newest value of a kind among the entries at an index, nil if there is none. Before
// it there may be the beginning of one that a crash cut short.
func newest(entries [][]byte, kind byte) (chunks [][]byte) {
	inside := false
	for _, e := range entries {
		switch {
		case len(e) == 0 || e[0] != kind && e[0] != entryMore:
			inside = false
		case e[0] == kind:
			chunks, inside = [][]byte{e[1:]}, true
		case inside:
			chunks = append(chunks, e[1:])
		}
	}
	return chunks
}

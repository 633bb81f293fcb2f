package statedb

import (
	"cmp"
	"context"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// loadedTableBytes is the length of the entries at which a loader ends a table.
const loadedTableBytes = 8 << 20

// loader fills an empty database with sorted entries. It writes tables that Pebble ingests into its lowest level, so
// that each entry is written once. Batches would pass through the memtable and through compactions.
type loader struct {
	into    *pebble.DB
	disk    disk
	path    string // of the table that is being written, which Pebble takes away
	options sstable.WriterOptions

	table *sstable.Writer // nil between two tables
	bytes int
}

// newLoader returns a loader for the database that build has opened.
func (d *DB) newLoader(into *pebble.DB) *loader {
	o := PebbleOptions(d.options)
	o.EnsureDefaults()
	return &loader{
		into:    into,
		disk:    disk{d.fs, d},
		path:    d.fs.PathJoin(d.path(newName), "loading"),
		options: o.MakeWriterOptions(len(o.Levels)-1, into.TableFormat()),
	}
}

// add copies an entry whose key is greater than all earlier ones.
func (l *loader) add(key, value []byte) error {
	if l.table == nil {
		f, err := l.disk.Create(l.path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		l.table = sstable.NewWriter(objstorageprovider.NewFileWritable(f), l.options)
		l.bytes = 0
	}
	if err := l.table.Set(key, value); err != nil {
		return err
	}
	l.bytes += len(key) + len(value)
	if l.bytes < loadedTableBytes {
		return nil
	}
	return l.flush()
}

// flush closes the current table and ingests it. It must follow the last call of add, even one that has failed.
func (l *loader) flush() error {
	table := l.table
	if table == nil {
		return nil
	}
	l.table = nil
	if err := cmp.Or(table.Close(), l.disk.db.Err()); err != nil { // the disk hides a failed write
		return err
	}
	return l.into.Ingest(context.Background(), []string{l.path})
}

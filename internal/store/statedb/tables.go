package statedb

import (
	"bufio"
	"cmp"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// tablesMin is enough for one open table in each level.
const tablesMin = 8

// openPebble opens a database that keeps the given number of tables open, besides those that are being read.
// Options.MaxOpenFiles cannot lower that number below 64.
func openPebble(dir string, o *pebble.Options, tables int) (*pebble.DB, error) {
	tables = max(tables, tablesMin)
	shards := min(runtime.GOMAXPROCS(0), tables/tablesMin)
	o.FS = &pacedFS{FS: bufferedFS{o.FS}, budget: int64(tables + tablesMin)}
	o.FileCache = pebble.NewFileCache(shards, tables-tables%shards) // Pebble would round up
	defer o.FileCache.Unref()
	return pebble.Open(dir, o)
}

// pacedFS slows down a reader that opens tables faster than Pebble closes them. Pebble does that in the background, and
// lets 100 evicted tables wait in each shard of its cache.
type pacedFS struct {
	vfs.FS

	budget int64
	open   atomic.Int64
}

// Open waits up to a millisecond for each file beyond the budget. It must not wait until there is room, because the
// caller itself may be reading those files.
func (p *pacedFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	for waited := int64(0); waited < p.open.Load()-p.budget; waited++ {
		time.Sleep(time.Millisecond)
	}
	f, err := p.FS.Open(name, options...)
	if err != nil {
		return nil, err
	}
	p.open.Add(1)
	return &countedFile{f, &p.open}, nil
}

type countedFile struct {
	vfs.File

	open *atomic.Int64
}

func (f *countedFile) Close() error {
	defer f.open.Add(-1)
	return f.File.Close()
}

// bufferedFS writes tables in large pieces. Pebble makes a system call for each block, which took a third of a
// compaction.
type bufferedFS struct{ vfs.FS }

const tableBufferBytes = 128 << 10

func (b bufferedFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := b.FS.Create(name, c)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return f, err
	}
	return bufferedFile{f, bufio.NewWriterSize(f, tableBufferBytes)}, nil
}

type bufferedFile struct {
	vfs.File

	buffer *bufio.Writer
}

func (f bufferedFile) Write(p []byte) (int, error) { return f.buffer.Write(p) }

func (f bufferedFile) Sync() error     { return cmp.Or(f.buffer.Flush(), f.File.Sync()) }
func (f bufferedFile) SyncData() error { return cmp.Or(f.buffer.Flush(), f.File.SyncData()) }
func (f bufferedFile) Close() error    { return cmp.Or(f.buffer.Flush(), f.File.Close()) }

func (f bufferedFile) SyncTo(length int64) (full bool, err error) {
	if err := f.buffer.Flush(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}

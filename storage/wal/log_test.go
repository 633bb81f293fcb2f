package wal

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/storagetest"
)

// smallSegment makes a test of some kilobytes use several segments.
const smallSegment = segmentBytesMin

// memDisk simulates power failures: each unsynced block of 4 KB survives with a probability of percent.
type memDisk struct {
	mem     memFS
	percent int
	rng     *rand.Rand
	fail    error
}

func (d *memDisk) options() Options {
	hook := func(o op, _ string) error {
		if err := d.fail; err != nil && (o == opSync || o == opSyncDir) {
			d.fail = nil // the disk works again
			return err
		}
		return nil
	}
	return Options{SegmentBytes: smallSegment, FS: &hookFS{FS: d.mem, hook: hook}}
}

func (d *memDisk) Create() (storage.Log, error) { return Create(dirName, d.options()) }
func (d *memDisk) Open() (storage.Log, error)   { return Open(dirName, d.options()) }
func (d *memDisk) FailSync(err error)           { d.fail = err }

func (d *memDisk) Crash() {
	d.mem = memFS{d.mem.CrashClone(crashConfig{d.percent, d.rng})}
}

// osDisk simulates the end of the process: written data survives, the log's buffer does not.
type osDisk struct {
	dir  string
	log  *Log
	fail error
}

func (d *osDisk) options() Options {
	hook := func(o op, _ string) error {
		if err := d.fail; err != nil && o == opSync {
			d.fail = nil
			return err
		}
		return nil
	}
	return Options{SegmentBytes: smallSegment, FS: &hookFS{FS: OS, hook: hook}}
}

func (d *osDisk) Create() (log storage.Log, err error) {
	d.log, err = Create(d.dir, d.options())
	return d.log, err
}

func (d *osDisk) Open() (log storage.Log, err error) {
	d.log, err = Open(d.dir, d.options())
	return d.log, err
}

func (d *osDisk) Crash()             { kill(d.log) }
func (d *osDisk) FailSync(err error) { d.fail = err }

func TestLog(t *testing.T) {
	for name, percent := range map[string]int{"power failure": 0, "half": 50, "all": 100} {
		t.Run(name, func(t *testing.T) {
			if percent != 50 {
				longtest.Only(t)
			}
			storagetest.Run(t, func(*testing.T) storagetest.Disk {
				return &memDisk{mem: newMemFS(), percent: percent, rng: rand.New(rand.NewPCG(1, 2))}
			})
		})
	}
	t.Run("process killed", func(t *testing.T) {
		longtest.Only(t)
		storagetest.Run(t, func(t *testing.T) storagetest.Disk { return &osDisk{dir: tempDir(t)} })
	})
}

func TestOptions(t *testing.T) {
	for size, ok := range map[int64]bool{0: true, -1: false, smallSegment - 1: false, smallSegment: true, segmentBytesMax: true, segmentBytesMax + 1: false} {
		opts := Options{SegmentBytes: size, FS: newMemFS()}
		require.Equal(t, ok, opts.Validate() == nil, size)
		log, err := Create(dirName, opts)
		require.Equal(t, ok, err == nil, size)
		if ok {
			require.NoError(t, log.Close())
		} else {
			_, err = Open(dirName, opts)
			require.Equal(t, opts.Validate(), err, size)
		}
	}
}

// Open fails on an empty directory, and Create fails if there is a log (spec R2).
func TestCreateIsNotOpen(t *testing.T) {
	dir := tempDir(t)
	_, err := Open(dir, Options{SegmentBytes: smallSegment})
	require.ErrorIs(t, err, storage.ErrNotExist)
	require.NoDirExists(t, dir)

	for _, last := range []bool{false, true} { // the first log is never written to, so Create succeeds again
		log, err := Create(dir, Options{SegmentBytes: smallSegment})
		require.NoError(t, err)
		if last {
			require.NoError(t, log.Write(numbered(1, 1)))
		}
		require.NoError(t, log.Close())
	}
	_, err = Create(dir, Options{SegmentBytes: smallSegment})
	require.ErrorIs(t, err, storage.ErrExist)

	log, err := Open(dir, Options{SegmentBytes: smallSegment})
	require.NoError(t, err)
	require.NoError(t, log.Close())

	empty := t.TempDir()
	_, err = Open(empty, Options{SegmentBytes: smallSegment})
	require.ErrorIs(t, err, storage.ErrNotExist)
	log, err = Create(empty, Options{SegmentBytes: smallSegment}) // a failed Open leaves nothing in the way
	require.NoError(t, err)
	require.NoError(t, log.Close())
}

// Create refuses a log that has been used, even if its first file has no record that it can read (spec R2).
func TestCreateOverDamagedLog(t *testing.T) {
	d := written(t, 40, 3)
	for name, damaged := range map[string]dirImage{
		"the first segment is empty":    d.with(1, func(b []byte) []byte { return b[:segmentHeaderBytes] }),
		"the first segment is missing":  {SegmentName(2): d[SegmentName(2)]},
		"a later segment has its name":  {SegmentName(1): d[SegmentName(2)]},
		"the only header is unreadable": written(t, 1, 1).with(1, flip(0)),
	} {
		_, err := Create(dirName, Options{FS: damaged.mount(t)})
		require.ErrorIs(t, err, storage.ErrExist, name)
	}
}

// A large state is copied to each segment, which must still have space for entries.
func TestLargeStates(t *testing.T) {
	m := newMemFS()
	log, err := Create(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	require.NoError(t, log.Write([]storage.Record{{Slot: 1, Data: make([]byte, 3*smallSegment)}}))
	for i := uint64(1); i <= 100; i++ {
		require.NoError(t, log.Write([]storage.Record{{Index: i, Data: make([]byte, 100)}}))
	}
	require.NoError(t, log.Close())
	requireSegments(t, m, 5) // the first, then 30 entries in each
	log, err = Open(dirName, Options{SegmentBytes: smallSegment, FS: m})
	require.NoError(t, err)
	require.Len(t, log.State(1), 3*smallSegment)
	require.EqualValues(t, 100, log.Last())
	require.NoError(t, log.Close())
}

// countFS counts opened files, and bytes that are read and written.
type countFS struct {
	FS
	opened, bytes, written int
}

func (c *countFS) Create(name string) (File, error) {
	f, err := c.FS.Create(name)
	return &countFile{f, c}, err
}

func (c *countFS) Open(name string) (File, error) {
	c.opened++
	f, err := c.FS.Open(name)
	return &countFile{f, c}, err
}

type countFile struct {
	File
	fs *countFS
}

func (f *countFile) ReadAt(b []byte, off int64) (int, error) {
	f.fs.bytes += len(b)
	return f.File.ReadAt(b, off)
}

func (f *countFile) WriteAt(b []byte, off int64) (int, error) {
	f.fs.written += len(b)
	return f.File.WriteAt(b, off)
}

// A busy log alternates large writes of blocks with small writes of votes. It must not write zeros ahead, which pays
// off only if all writes are small.
func TestZerosAreNotWrittenOver(t *testing.T) {
	longtest.Slow(t)
	fs := &countFS{FS: newMemFS()}
	log, err := Create(dirName, Options{FS: fs})
	require.NoError(t, err)
	write := func(size int) {
		require.NoError(t, log.Write([]storage.Record{{Index: log.Last() + 1, Data: make([]byte, size)}}))
		require.NoError(t, log.Sync())
	}
	fs.written = 0
	for range 10 {
		write(400_000)
		write(100)
		write(100)
	}
	require.Less(t, fs.written, 4_010_000)
	fs.written = 0
	for range 500 {
		write(100)
	}
	require.Less(t, fs.written, 500*200+2*zeroBytes)
	require.Greater(t, fs.written, zeroBytes)
	require.NoError(t, log.Close())
}

// Reading parts of entries costs only their size, and consecutive entries of a segment need one open file.
func TestReadsNoMoreThanWanted(t *testing.T) {
	fs := &countFS{FS: newMemFS()}
	log, err := Create(dirName, Options{FS: fs})
	require.NoError(t, err)
	for i := range uint64(10) {
		require.NoError(t, log.Write([]storage.Record{{Index: i + 1, Data: make([]byte, 100_000)}, {Index: i + 1, Data: []byte("short")}}))
	}
	require.NoError(t, log.Sync())
	fs.opened, fs.bytes = 0, 0
	found, err := log.Heads(1, 10, 50)
	require.NoError(t, err)
	require.Len(t, found, 20)
	require.Zero(t, fs.opened, "the active segment is open already")
	require.NoError(t, log.roll())
	fs.opened, fs.bytes = 0, 0
	found, err = log.Heads(1, 10, 50)
	require.NoError(t, err)
	require.Len(t, found, 20)
	require.Equal(t, 1, fs.opened)
	require.Less(t, fs.bytes, 2000)
	fs.bytes = 0
	short, err := log.Entries(5, 's')
	require.NoError(t, err)
	require.Equal(t, [][]byte{[]byte("short")}, short)
	require.Less(t, fs.bytes, 200)
	require.NoError(t, log.Close())
}

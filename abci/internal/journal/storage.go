package journal

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Logs are the two logs of a journal.
type Logs struct{ Heights, Blocks Log }

// Log is a log that also stores files.
type Log interface {
	storage.Log
	storage.Files
}

func (l Logs) close() error { return errors.Join(l.Heights.Close(), l.Blocks.Close()) }

// Storage holds the logs of a journal.
type Storage interface {
	// Open opens the logs, and creates them if there are none.
	Open() (Logs, error)
	// Remove removes both logs atomically. They are closed.
	Remove() error
	// String names the storage in errors.
	String() string
}

// Dir is a Storage in the directory of that name, which has only the journal and what is derived from it.
type Dir string

// String implements Storage.
func (d Dir) String() string { return string(d) }

func (d Dir) removed() string { return string(d) + ".removed" }

// Open implements Storage.
func (d Dir) Open() (Logs, error) {
	heights, err := d.open("heights", 16<<20)
	if err != nil {
		return Logs{}, err
	}
	blocks, err := d.open("blocks", 1<<20)
	if err != nil {
		return Logs{}, errors.Join(err, heights.Close())
	}
	logs := Logs{heights, blocks}
	if err := os.RemoveAll(d.removed()); err != nil {
		return Logs{}, errors.Join(err, logs.close())
	}
	return logs, nil
}

func (d Dir) open(name string, segmentBytes int64) (*wal.Log, error) {
	dir, opts := filepath.Join(string(d), name), wal.Options{SegmentBytes: segmentBytes}
	log, err := wal.Open(dir, opts)
	if errors.Is(err, storage.ErrNotExist) {
		return wal.Create(dir, opts)
	}
	return log, err
}

// Remove implements Storage. The next Open makes the removal durable, and frees the space.
func (d Dir) Remove() error { return os.Rename(string(d), d.removed()) }

// Memory is a Storage for tests and simulations. The zero value is empty.
type Memory struct{ Heights, Blocks *memory.Log }

// String implements Storage.
func (*Memory) String() string { return "in memory" }

// Open implements Storage. Existing logs must be closed or have crashed.
func (m *Memory) Open() (Logs, error) {
	for _, log := range []**memory.Log{&m.Heights, &m.Blocks} {
		if *log == nil {
			*log = memory.New()
			continue
		}
		again, err := (*log).Reopen()
		if err != nil {
			return Logs{}, err
		}
		*log = again
	}
	return Logs{m.Heights, m.Blocks}, nil
}

// Remove implements Storage.
func (m *Memory) Remove() error {
	*m = Memory{}
	return nil
}

// Package durability runs the real write-ahead log on a simulated disk that fails now and then, and checks that the log keeps
// its promises (spec R1, R2, R3).
//
// A [Log] remembers everything that it is given. After a failure it opens the real log again, and requires a prefix of the
// records that includes all synced ones. It then writes the rest again and completes the interrupted call. Its user therefore
// notices no failure, so one run can test many more of them than a replica has crashes.
package durability

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/disk"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Log is a storage.Log. Each error of its methods is a broken promise of package wal. It is not safe for concurrent use.
type Log struct {
	*wal.Log

	Failures int // how often it was opened again

	draw    func(label string, n uint64) uint64
	disk    *failingDisk
	options wal.Options

	written  []storage.Record
	synced   int    // so many of written must survive a failure
	proven   int    // and a later record shows so many to be synced
	removed  uint64 // the entries below this index may be gone
	files    map[string][]byte
	changing string // the file whose change is in progress
}

const (
	dir = "data/log"
	// failureOdds is the number of calls for each one in which the disk fails.
	failureOdds = 24
)

// Create returns an empty log. draw makes all random choices, as for disk.New.
func Create(draw func(label string, n uint64) uint64) (*Log, error) {
	l := &Log{draw: draw, disk: &failingDisk{FS: disk.New(draw), draw: draw}, files: map[string][]byte{}}
	l.options = wal.Options{FS: l.disk, SegmentBytes: 4 << 10 << draw("segment", 3), SkipDamaged: draw("skip-damaged", 2) == 1}
	var err error
	l.Log, err = wal.Create(dir, l.options)
	return l, err
}

// Write implements storage.Log.
func (l *Log) Write(recs []storage.Record) error {
	for _, r := range recs {
		r.Data = bytes.Clone(r.Data)
		l.written = append(l.written, r)
	}
	_, err := l.attempt(func() error { return l.Log.Write(recs) })
	return err
}

// WriteJoined implements storage.Joiner.
func (l *Log) WriteJoined(index uint64, head, tail []byte) error {
	l.written = append(l.written, storage.Record{Index: index, Data: slices.Concat(head, tail)})
	_, err := l.attempt(func() error { return l.Log.WriteJoined(index, head, tail) })
	return err
}

// Sync implements storage.Log.
func (l *Log) Sync() error {
	err := l.complete(func() error { return l.Log.Sync() })
	l.promise(len(l.written))
	return err
}

// Unsynced returns the number of records since the last Sync.
func (l *Log) Unsynced() int { return len(l.written) - l.synced }

func (l *Log) promise(synced int) {
	if synced > l.synced {
		l.proven = l.synced
		l.synced = synced
	}
}

// Truncate implements storage.Log.
func (l *Log) Truncate(before uint64) error {
	l.removed = max(l.removed, before)
	return l.complete(func() error { return l.Log.Truncate(before) })
}

// SetFiles writes and removes files until the log has exactly these.
func (l *Log) SetFiles(files map[string][]byte) error {
	all := maps.Clone(l.files)
	maps.Copy(all, files)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if bytes.Equal(l.files[name], files[name]) {
			continue
		}
		l.changing = name
		if err := l.complete(func() error { return l.setFile(name, files[name]) }); err != nil {
			return err
		}
		l.files[name] = files[name]
		l.changing = ""
	}
	return nil
}

func (l *Log) setFile(name string, data []byte) error {
	if data == nil {
		return l.RemoveFile(name)
	}
	f, err := l.CreateFile(name)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Commit(), f.Close())
}

// complete runs a call. If a failure interrupts it, it runs the call again.
func (l *Log) complete(call func() error) error {
	interrupted, err := l.attempt(call)
	if interrupted && err == nil {
		return call()
	}
	return err
}

// attempt runs a call, during which the disk may fail. It then opens the log again.
func (l *Log) attempt(call func() error) (interrupted bool, err error) {
	if l.draw("fails", failureOdds) == failureOdds-1 {
		l.disk.arm()
	}
	err = call()
	if !l.disk.disarm() {
		return false, err
	}
	if err == nil {
		return true, errors.New("it reports success although a sync has failed (R3)")
	}
	if l.changing == "" && l.Log.Sync() == nil {
		return true, errors.New("it goes on after a sync has failed (R3)")
	}
	return true, l.reopen()
}

// Restart ends the process or its machine, and opens the log again.
func (l *Log) Restart() error {
	if _, err := l.prefix(len(l.written), true); err != nil {
		return fmt.Errorf("while it is open, %w", err)
	}
	if l.draw("graceful", 4) == 3 {
		if err := l.Close(); err != nil {
			return err
		}
		l.promise(len(l.written))
	}
	return l.reopen()
}

// reopen opens the log after the end of its process, checks it, and writes the lost records again.
func (l *Log) reopen() error {
	l.Failures++
	if l.draw("opening-fails", 4) == 3 {
		l.disk.end()
		l.disk.arm()
		_, _ = wal.Open(dir, l.options) // the next attempt shows what this one has left
		l.disk.disarm()
	}
	l.disk.end()
	opened, err := wal.Open(dir, l.options)
	if err != nil {
		return fmt.Errorf("it does not open after a crash: %w", err)
	}
	l.Log = opened
	if damage := l.Damage(); damage != nil {
		return fmt.Errorf("it reports damage after a mere crash: %w", damage[0])
	}
	kept, err := l.prefix(l.synced, true)
	if err != nil {
		return fmt.Errorf("after a crash, %w", err)
	}
	l.promise(kept) // Open makes its result durable
	return errors.Join(l.compareFiles(), l.Log.Write(l.written[kept:]))
}

// Rot flips a bit on the disk. The log must report that, unless the bit is unused or belongs to the last sync. It cannot be used
// afterwards.
func (l *Log) Rot() error {
	l.disk.Rot()
	l.disk.Crash()
	opened, err := wal.Open(dir, l.options)
	if errors.Is(err, storage.ErrCorrupt) {
		return nil
	}
	if err != nil {
		return err
	}
	l.Log = opened
	if _, err := l.prefix(l.proven, l.Damage() == nil); err != nil {
		return fmt.Errorf("it opens with a flipped bit, and %w", err)
	}
	return nil
}

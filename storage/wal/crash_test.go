package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

// filler is a record that fills segments.
var filler = storage.Record{Slot: 8, Data: make([]byte, 300)}

var noneUnsynced crashConfig

// crashTest runs a log, simulates a crash at every operation of its disk, and tracks what the log must still hold.
type crashTest struct {
	mem      memFS
	skipped  op     // an operation that the disk reports as done but skips
	created  bool   // Create has returned
	synced   uint64 // the last entry covered by a successful Sync
	before   uint64 // the last argument of Truncate
	crashes  int
	failures []error
}

// options returns options with which onStep is called before every operation but reads.
func (s *crashTest) options(onStep func()) Options {
	hook := func(o op, _ string) error {
		if o == opRead {
			return nil
		}
		onStep()
		if o == s.skipped {
			return errSkip
		}
		return nil
	}
	return Options{SegmentBytes: smallSegment, FS: &hookFS{FS: s.mem, hook: hook}}
}

// run writes, syncs, truncates, closes and opens the log, and checks a crash at each step.
func (s *crashTest) run() error {
	opts := s.options(s.checkCrash)
	log, err := Create(dirName, opts)
	if err != nil {
		return err
	}
	s.created = true
	for i := uint64(1); i <= 45; i++ {
		if err := log.Write(append(numbered(i, i), filler)); err != nil {
			return err
		}
		if i%3 == 0 {
			if err := log.Sync(); err != nil {
				return err
			}
			s.synced = i
			s.checkCrash()
		}
		if i%14 == 0 {
			s.before = i - 5
			if err := log.Truncate(s.before); err != nil {
				return err
			}
		}
		if i%20 == 0 {
			if err := log.Close(); err != nil {
				return err
			}
			if log, err = Open(dirName, opts); err != nil {
				return err
			}
			s.synced = i
		}
	}
	return log.Close()
}

// checkCrash checks what a power failure at this moment might leave.
func (s *crashTest) checkCrash() {
	for _, percent := range []int{0, 40, 80, 100} {
		s.crashes++
		rng := rand.New(rand.NewPCG(uint64(s.crashes), 0))
		left := memFS{s.mem.CrashClone(crashConfig{percent, rng})}
		if err := s.checkSurvivor(left); err != nil {
			s.failures = append(s.failures, fmt.Errorf("crash %d, %d percent of what was not synced is there: %w", s.crashes, percent, err))
		}
	}
}

// checkSurvivor opens what a crash has left; for every seventh crash also after a second crash during recovery.
func (s *crashTest) checkSurvivor(left memFS) error {
	second := &crashTest{mem: left, skipped: s.skipped, created: s.created, synced: s.synced, before: s.before}
	if s.crashes%7 == 0 && s.skipped == "" { // a second crash at each step of recovery
		opts := second.options(func() {
			again := memFS{left.CrashClone(noneUnsynced)}
			if err := second.checkLog(Options{SegmentBytes: smallSegment, FS: again}); err != nil {
				second.failures = append(second.failures, fmt.Errorf("after a second crash: %w", err))
			}
		})
		if err := second.checkLog(opts); err != nil {
			return err
		}
		return errors.Join(second.failures...)
	}
	return second.checkLog(Options{SegmentBytes: smallSegment, FS: left})
}

// checkLog checks that all synced entries exist and that all entries have the right content.
func (s *crashTest) checkLog(opts Options) error {
	log, err := Open(dirName, opts)
	if errors.Is(err, storage.ErrNotExist) && !s.created {
		return nil
	}
	if err != nil {
		return err
	}
	defer kill(log)
	first, last := log.First(), log.Last()
	if last < s.synced || first > max(s.before, 1) && first > s.synced {
		return fmt.Errorf("entries %d to %d are left, %d were synced", first, last, s.synced)
	}
	for i := max(first, 1); i <= last; i++ {
		found, err := log.Entries(i)
		if err != nil {
			return err
		}
		if len(found) != 1 || !bytes.Equal(found[0], content(i)) {
			return fmt.Errorf("entry %d is %.20q", i, found)
		}
	}
	if state := log.State(7); last > 0 && !bytes.Equal(state, content(last)) && last > 1 && !bytes.Equal(state, content(last-1)) {
		return fmt.Errorf("the state is %.20q, the last entry %d", state, last)
	}
	return nil
}

func TestCrashEverywhere(t *testing.T) {
	s := &crashTest{mem: newMemFS()}
	require.NoError(t, s.run())
	require.NoError(t, errors.Join(s.failures...))
	require.Greater(t, s.crashes, 400)
}

// TestCrashEverywhere detects a log that omits the sync of a file or of a directory (seeded bugs M33 and M39).
func TestCrashEverywhereNotices(t *testing.T) {
	for _, skipped := range []op{opSync, opSyncDir} {
		s := &crashTest{mem: newMemFS(), skipped: skipped}
		require.NoError(t, s.run())
		require.NotEmpty(t, s.failures, skipped)
	}
}

// A read error is not taken for a torn tail: Open fails and changes nothing.
func TestReadErrorIsNotATear(t *testing.T) {
	errRead := errors.New("input/output error")
	d := written(t, 20, 2)
	for fail := 1; ; fail++ {
		reads, changes := 0, 0
		hook := func(o op, _ string) error {
			if o != opRead {
				changes++
				return nil
			}
			reads++
			if reads == fail {
				return errRead
			}
			return nil
		}
		log, err := Open(dirName, Options{SegmentBytes: smallSegment, FS: &hookFS{FS: d.mount(t), hook: hook}})
		if reads < fail {
			require.NoError(t, err)
			require.NoError(t, log.Close())
			require.Greater(t, reads, 5)
			return
		}
		require.ErrorIs(t, err, errRead)
		require.NotErrorIs(t, err, storage.ErrCorrupt)
		require.Zero(t, changes)
	}
}

// A failure of any operation breaks the log permanently, even if the disk works again (spec R3).
func TestFailureAtEveryStep(t *testing.T) {
	errDisk := errors.New("input/output error")
	for fail := 1; ; fail++ {
		steps := 0
		hook := func(o op, _ string) error {
			if o != opRead {
				steps++
			}
			if steps == fail && o != opRead {
				return errDisk
			}
			return nil
		}
		m := newMemFS()
		log, err := Create(dirName, Options{SegmentBytes: smallSegment, FS: &hookFS{FS: m, hook: hook}})
		if err != nil {
			require.ErrorIs(t, err, errDisk)
			continue
		}
		synced := uint64(0)
		for i := uint64(1); i <= 30 && err == nil; i++ {
			if err = log.Write(append(numbered(i, i), filler)); err == nil {
				if err = log.Sync(); err == nil {
					synced = i
				}
			}
			if i == 20 && err == nil {
				err = log.Truncate(15)
			}
		}
		if err == nil {
			if err = log.Close(); err == nil {
				require.Less(t, steps, fail)
				return
			}
			require.ErrorIs(t, err, errDisk)
			continue
		}
		require.ErrorIs(t, err, errDisk)
		require.ErrorIs(t, err, storage.ErrBroken)
		require.ErrorIs(t, log.Write(nil), storage.ErrBroken)
		require.ErrorIs(t, log.WriteJoined(1, nil, nil), storage.ErrBroken)
		require.ErrorIs(t, log.Sync(), storage.ErrBroken)
		require.ErrorIs(t, log.Truncate(1), storage.ErrBroken)
		require.ErrorIs(t, log.Close(), storage.ErrBroken)
		log, err = Open(dirName, Options{SegmentBytes: smallSegment, FS: memFS{m.CrashClone(noneUnsynced)}})
		require.NoError(t, err, "step %d", fail)
		require.GreaterOrEqual(t, log.Last(), synced)
		require.NoError(t, log.Close())
	}
}

// staleReadFS alters what is read from files that were opened for writing.
type staleReadFS struct {
	FS
	alter func(b []byte, off int64)
}

func (u *staleReadFS) OpenReadWrite(name string) (File, error) {
	f, err := u.FS.OpenReadWrite(name)
	return &staleReadFile{f, u}, err
}

type staleReadFile struct {
	File
	fs *staleReadFS
}

func (f *staleReadFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(b, off)
	f.fs.alter(b[:n], off)
	return n, err
}

// Open checks the records that it writes again: if a disk returns a whole record first and an old sector later, the old
// sector must not overwrite the record.
func TestOpenDoesNotSpreadStaleReads(t *testing.T) {
	d := written(t, 3, 2)
	last := fileName("", 1, suffix)
	offs := offsets(t, d[last])
	at := offs[len(offs)-2] // the last record: no later one proves it durable
	m := d.mount(t)
	log, err := Open(dirName, Options{SegmentBytes: smallSegment, FS: &staleReadFS{m, func(b []byte, off int64) {
		if i := at - off; i >= 0 && i < int64(len(b)) {
			clear(b[i:])
		}
	}}})
	var damage *storage.CorruptError
	require.ErrorAs(t, err, &damage)
	require.Nil(t, log)
	require.EqualValues(t, 1, damage.Segment)
	require.Equal(t, at, damage.Offset)
	require.Equal(t, d, readDirImage(t, m), "nothing is changed")
	require.EqualValues(t, 6, requireOpens(t, d))
}

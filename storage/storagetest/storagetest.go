// Package storagetest is the conformance suite for implementations of storage.Log. Packages wal and memory pass it, and
// any other log must pass it before an engine uses it:
//
//	func TestLog(t *testing.T) {
//		storagetest.Run(t, func(t *testing.T) storagetest.Disk { return newDisk(t) })
//	}
package storagetest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

// Disk is the storage of one log, which can be opened, closed and crashed. At most one log is open at a time.
type Disk interface {
	// Create creates the log and opens it. It is called once, before all other methods.
	Create() (storage.Log, error)
	// Open opens the log again after its Close, or after Crash.
	Open() (storage.Log, error)
	// Crash ends the open log without Close, as a power failure does: synced records survive, and any prefix of the
	// others.
	Crash()
	// FailSync makes the next sync of the open log fail with err. That may be the sync of a file.
	FailSync(err error)
}

// Run tests a log. newDisk returns a new disk for each test.
func Run(t *testing.T, newDisk func(t *testing.T) Disk) {
	for _, test := range []struct {
		name string
		run  func(*fixture)
	}{
		{"empty", testEmpty},
		{"entries", testEntries},
		{"any order", testAnyOrder},
		{"heads", testHeads},
		{"states", testStates},
		{"joined", testJoined},
		{"slices are not shared", testNotShared},
		{"too large", testTooLarge},
		{"reopen", testReopen},
		{"close makes durable", testCloseMakesDurable},
		{"closed", testClosed},
		{"truncate", testTruncate},
		{"truncate keeps states", testTruncateKeepsStates},
		{"truncate syncs first", testTruncateSyncsFirst},
		{"room", testDiskUsage},
		{"crash", testCrash},
		{"crash after crash", testCrashAfterCrash},
		{"failed sync is final", testFailedSync},
		{"failed sync in truncate or close", testFailedSyncElsewhere},
		{"concurrent readers", testConcurrentReaders},
		{"random", testRandom},
		{"files", testFiles},
		{"files after a crash", testFilesAfterCrash},
		{"files written in place", testWritableFiles},
		{"files written in place after a crash", testWritableFilesAfterCrash},
		{"failed sync of a new file is permanent", testFailedCommit},
		{"failed sync of a file written in place is permanent", testFailedWritableSync},
		{"names of files", testFileNames},
		{"files of a closed log", testFilesOfClosedLog},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := &fixture{T: t, disk: newDisk(t)}
			log, err := f.disk.Create()
			require.NoError(t, err)
			f.log = log
			test.run(f)
			if f.log != nil {
				require.NoError(t, f.log.Close())
			}
		})
	}
}

// fixture is a log and its expected content.
type fixture struct {
	*testing.T
	disk Disk
	log  storage.Log
	want history
}

func (f *fixture) write(recs ...storage.Record) {
	f.Helper()
	require.NoError(f, f.log.Write(recs))
	f.want.write(recs)
}

func (f *fixture) sync() {
	f.Helper()
	require.NoError(f, f.log.Sync())
	f.want.synced = len(f.want.recs)
}

func (f *fixture) truncate(before uint64) {
	f.Helper()
	require.NoError(f, f.log.Truncate(before))
	f.want.before = max(f.want.before, before)
}

// check compares the open log with the history.
func (f *fixture) check() {
	f.Helper()
	require.NoError(f, f.want.compare(f.log, len(f.want.recs)))
}

// reopen closes the log and opens it again, which loses nothing.
func (f *fixture) reopen() {
	f.Helper()
	require.NoError(f, f.log.Close())
	f.want.synced = len(f.want.recs)
	f.open()
	f.check()
}

// crash crashes the log, reopens it, and shortens the history to the records that survived.
func (f *fixture) crash() {
	f.Helper()
	f.disk.Crash()
	f.open()
	require.NoError(f, f.want.cut(f.log))
}

func (f *fixture) open() {
	f.Helper()
	log, err := f.disk.Open()
	require.NoError(f, err)
	f.log = log
}

func entry(index uint64, data string) storage.Record {
	return storage.Record{Index: index, Data: []byte(data)}
}

func state(slot uint8, data string) storage.Record {
	return storage.Record{Slot: slot, Data: []byte(data)}
}

package wal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
)

// Tests of the costs that the package documentation states.

// Write does not touch the disk. Sync makes one write and one sync, and none if there is nothing new.
func TestCallsOfSync(t *testing.T) {
	var calls []op
	log, err := Create(dirName, Options{FS: hookEveryCall(newMemFS(), func(o op, _ string) error {
		calls = append(calls, o)
		return nil
	})})
	require.NoError(t, err)
	calls = nil

	require.NoError(t, log.Write(numbered(1, 5)))
	require.Empty(t, calls)
	require.NoError(t, log.Sync())
	require.NoError(t, log.Sync())
	require.Equal(t, []op{opWrite, opSync}, calls)
	require.NoError(t, log.Close())
}

// discardFile ignores writes and syncs.
type discardFile struct{ File }

func (discardFile) WriteAt(b []byte, _ int64) (int, error) { return len(b), nil }
func (discardFile) SyncData() error                        { return nil }

// The buffer and the copy of a state are used again.
func TestSyncOfAStateAllocatesNothing(t *testing.T) {
	log, err := Create(dirName, Options{FS: newMemFS()})
	require.NoError(t, err)
	log.file.File = discardFile{log.file.File}
	state := []storage.Record{{Slot: 1, Data: make([]byte, 100)}}
	require.Zero(t, testing.AllocsPerRun(20, func() {
		if log.Write(state) != nil || log.Sync() != nil {
			t.Fatal(log.broken)
		}
	}))
	require.NoError(t, log.Close())
}

// Open rewrites a long tail in pieces of bounded size, and not record by record.
func TestOpenRewritesInPieces(t *testing.T) {
	m := newMemFS()
	log, err := Create(dirName, Options{FS: m})
	require.NoError(t, err)
	for i := range uint64(30) {
		require.NoError(t, log.Write([]storage.Record{{Index: i + 1, Data: make([]byte, windowBytes/10)}}))
	}
	require.NoError(t, log.Sync())
	kill(log)

	writes := 0
	log, err = Open(dirName, Options{FS: &hookFS{m, func(o op, name string) error {
		if o == opWrite && name == SegmentName(1) {
			writes++
		}
		return nil
	}}})
	require.NoError(t, err)
	require.Equal(t, 3, writes)
	require.NoError(t, log.Close())
}

package logstore

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// joinedLog takes entries in two pieces, and keeps the last second one.
type joinedLog struct {
	storage.Log
	tail []byte
}

func (l *joinedLog) WriteJoined(_ uint64, _, tail []byte) error {
	l.tail = tail
	return nil
}

// Logging a block takes a few allocations, whatever its size, and the log gets the payload from where it is.
func TestLoggingABlockCopiesNothing(t *testing.T) {
	log, raw := &joinedLog{}, make([]byte, 100<<10)
	s := &Store{log: log}
	batch := []core.Output{{Persist: []core.Record{{Kind: core.RecordBlock, Block: &message.Block{Payload: &message.Payload{Raw: raw}}}}}}
	require.LessOrEqual(t, testing.AllocsPerRun(20, func() {
		if _, err := s.Write(batch, nil, false); err != nil {
			t.Fatal(err)
		}
	}), 4.0)
	require.Same(t, &raw[0], &log.tail[0])
}

// Results and session tables wait for the next write. A table makes that write sync, and counts as saved only then.
func TestDeferredRecords(t *testing.T) {
	log := memory.New()
	s, err := Open(log, Config{Interval: 4, Bootstrap: true})
	require.NoError(t, err)
	s.SetFirst(1)
	long := bytes.Repeat([]byte{1}, 33)
	s.PutResults(4, [][]byte{[]byte("ok"), nil, long})
	results, err := s.Results(4)
	require.NoError(t, err)
	require.Empty(t, results)

	synced, err := s.Write([]core.Output{{}}, nil, false)
	require.NoError(t, err)
	require.False(t, synced)
	results, err = s.Results(4)
	require.NoError(t, err)
	require.Len(t, results, 3)
	require.True(t, results[0].Equal([]byte("ok")) && results[1].Equal(nil) && results[2].Equal(long))
	require.False(t, results[2].Equal(long[:32]))

	s.PutTable(4, emptyTable(t), nil, []message.Seq{4})
	require.Zero(t, s.SavedTable())
	synced, err = s.Write([]core.Output{{}}, nil, false)
	require.NoError(t, err)
	require.True(t, synced)
	require.EqualValues(t, 4, s.SavedTable())
	require.Equal(t, []message.Seq{4}, s.Tables())
}

// Results that pile up behind a slow disk do not share one growing buffer, whose old copies their records would keep.
func TestWaitingResultsDoNotGrowOneBuffer(t *testing.T) {
	s, err := Open(memory.New(), Config{Interval: 4, Bootstrap: true})
	require.NoError(t, err)
	results := make([][]byte, resultBufferMax/8)

	for seq := range message.Seq(24) {
		s.PutResults(seq+1, results)
	}

	require.Less(t, cap(s.deferred.next.buf), 2*resultBufferMax)
	require.NoError(t, s.Flush())
	logged, err := s.Results(1)
	require.NoError(t, err)
	require.Len(t, logged, len(results))
}

var errDisk = errors.New("the disk has failed")

// flakyLog fails one of its writes and syncs, and counts them.
type flakyLog struct {
	storage.Log

	calls, failing int
}

func (l *flakyLog) call() error {
	l.calls++
	if l.calls == l.failing {
		return errDisk
	}
	return nil
}

func (l *flakyLog) Write(recs []storage.Record) error {
	return errors.Join(l.call(), l.Log.Write(recs))
}
func (l *flakyLog) Sync() error { return errors.Join(l.call(), l.Log.Sync()) }

func emptyTable(t *testing.T) *session.Table {
	members, err := message.NewMembers(0, []message.Member{{Power: 1}})
	require.NoError(t, err)
	table := session.New(session.Config{})
	require.NoError(t, table.Follow(members, nil))
	return table
}

// Each write and sync fails in turn. That is reported although the later ones succeed, and no session table counts as
// saved (spec R3).
func TestEachFailureOfTheLogIsReported(t *testing.T) {
	state := stateRecord(core.HardState{})
	batch := []core.Output{{Persist: []core.Record{state, blockRecord(message.Digest{}, 1, nil), state}}}
	for name, c := range map[string]struct {
		calls int
		write func(*Store) error
	}{
		"outputs": {4, func(s *Store) error { _, err := s.Write(batch, nil, true); return err }},
		"owner":   {2, (*Store).SaveOwner},
		"table": {4, func(s *Store) error {
			s.PutTable(2, emptyTable(t), nil, nil)
			_, err := s.Write(batch, nil, false)
			return err
		}},
	} {
		for n := 1; n <= c.calls; n++ {
			s, log := newStore(t)
			s.log = &flakyLog{Log: log, failing: n}

			err := c.write(s)

			require.ErrorIs(t, err, ErrDurability, "%s, call %d", name, n)
			require.Zero(t, s.SavedTable())
		}
	}
}

// A record that has no encoding is never left out silently.
func TestRecordWithoutAnEncoding(t *testing.T) {
	unsigned := core.Record{Kind: core.RecordCheckpoint, Message: new(message.Checkpoint)}
	overlong := core.Record{Kind: core.RecordBlock, Block: &message.Block{Payload: &message.Payload{Raw: make([]byte, wire.FrameMax+1)}}}
	for _, rec := range []core.Record{unsigned, overlong} {
		s, _ := newStore(t)

		_, err := s.Write([]core.Output{{Persist: []core.Record{rec}}}, nil, true)

		require.ErrorContains(t, err, "without an encoding")
	}
}

// Results count as unsynced until a sync, which leaves the saved session table as it is (spec X7, X9).
func TestWhatASyncChanges(t *testing.T) {
	s, _ := newStore(t)
	s.PutTable(2, emptyTable(t), nil, nil)
	persist(t, s)
	s.PutResults(3, [][]byte{nil})
	for range 2 {
		_, err := s.Write(nil, nil, false)
		require.NoError(t, err)
		require.True(t, s.HasUnsyncedResults())
	}

	persist(t, s)

	require.False(t, s.HasUnsyncedResults())
	require.EqualValues(t, 2, s.SavedTable())
}

func TestSizeIsMeasuredAtACheckpoint(t *testing.T) {
	s, log := newStore(t)
	state := stateRecord(core.HardState{})
	persist(t, s, state)

	_, err := s.Write([]core.Output{{Persist: []core.Record{stableRecord(message.Point{Seq: 2}), state}}}, nil, false)

	require.NoError(t, err)
	require.Equal(t, log.Parts()[0].Bytes, s.Size())
}

package logstore

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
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

	members, err := message.NewMembers(0, []message.Member{{Power: 1}})
	require.NoError(t, err)
	table := session.New(session.Config{})
	require.NoError(t, table.Follow(members, nil))
	s.PutTable(4, table, nil, []message.Seq{4})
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

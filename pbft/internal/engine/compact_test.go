package engine

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/storage"
)

// partedLog has parts of ten blocks and 64 MB each.
type partedLog struct {
	storage.Log
	first atomic.Uint64 // of the oldest part
	calls atomic.Int64
}

func (l *partedLog) Parts() (list []storage.Part) {
	for first := l.first.Load(); first <= 51; first += 10 {
		list = append(list, storage.Part{First: first, Last: first + 9, Bytes: compactionRate})
	}
	return list
}

func (l *partedLog) Truncate(before uint64) error {
	l.calls.Add(1)
	for l.first.Load()+10 <= before {
		l.first.Add(10)
	}
	return nil
}

// A log is compacted by one part a second, or faster if it grows faster, so that records are synced in between.
func TestLogIsCompactedPartByPart(t *testing.T) {
	longtest.Slow(t)
	syncing(t, false, func(s *syncer, log *gatedLog, _ *post) {
		parts := &partedLog{Log: log}
		parts.first.Store(1)
		s.cfg.Store = openStore(t, parts)
		left := func() uint64 { synctest.Wait(); return parts.first.Load() }
		s.compact(45)
		require.EqualValues(t, 11, left())
		time.Sleep(time.Second - 1)
		require.EqualValues(t, 11, left())
		time.Sleep(time.Nanosecond)
		require.EqualValues(t, 21, left())
		s.cfg.Store.PutResults(1, slices.Repeat([][]byte{make([]byte, 32)}, compactionRate/2/32))
		s.put(accepted())
		require.EqualValues(t, 31, left())
		time.Sleep(time.Minute)
		require.EqualValues(t, 41, left())
		require.EqualValues(t, 5, parts.calls.Load(), "and no more once it is done")
	})
}

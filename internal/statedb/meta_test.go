package statedb

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

func TestReadsLoadNoMeta(t *testing.T) {
	f := newFixture(t)
	meta := make([]byte, 256<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(meta)
	loaded := func() uint64 {
		it, err := f.pebble.NewIter(&pebble.IterOptions{UpperBound: []byte(End)})
		require.NoError(t, err)
		defer it.Close()
		require.False(t, it.SeekGE([]byte("l")))
		return it.Stats().InternalStats.BlockBytes
	}
	for i := range 12 { // the last block of entries has a different length each time
		f.put(job(0, i), meta[:500])
		require.NoError(t, f.EndBlock(f.seq+1, meta))
		require.NoError(t, f.Forget(f.seq-1))
		require.NoError(t, f.Sync())

		require.NoError(t, f.pebble.Flush())
		require.Less(t, loaded(), uint64(4*tableBlockBytes))
		require.NoError(t, f.pebble.Compact(t.Context(), []byte("a"), []byte("z"), false))
		require.Less(t, loaded(), uint64(4*tableBlockBytes))
	}
}

// The buffer that reserve allocates has little to spare, and is the one that Pebble commits.
func TestMetaIsCopiedIntoOneBuffer(t *testing.T) {
	f := newFixture(t)
	meta := make([]byte, 512<<10) // Pebble drops a longer buffer after the commit
	require.NoError(t, f.EndBlock(1, []byte("short")))
	for f.pendingBytes < commitBytes {
		f.put("k", make([]byte, 50<<10))
	}

	require.NoError(t, f.EndBlock(2, meta))

	require.InDelta(t, len(meta)+50<<10, cap(f.batch.Repr()), 16<<10)
	f.restart()
	short, err := f.Meta(1)
	require.NoError(t, err)
	require.Equal(t, "short", string(short))
	long, err := f.Meta(2)
	require.NoError(t, err)
	require.Equal(t, meta, long)
}

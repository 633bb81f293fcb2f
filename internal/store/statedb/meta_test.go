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
		require.NoError(t, f.EndBlock(f.seq+1, meta, false))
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
	require.NoError(t, f.EndBlock(1, []byte("short"), false))
	f.put("k", make([]byte, 50<<10))
	f.pending.bytes = commitBytes

	require.NoError(t, f.EndBlock(2, meta, false))

	f.awaitCommit()
	require.InDelta(t, len(meta)+50<<10, cap(f.spare.Repr()), 16<<10)
	f.restart()
	short, err := f.Meta(1)
	require.NoError(t, err)
	require.Equal(t, "short", string(short))
	long, err := f.Meta(2)
	require.NoError(t, err)
	require.Equal(t, meta, long)
}

// A long meta is stored in pieces only on request. It is read whole after a restart, and Forget leaves nothing of it.
func TestLongMetaIsStoredInPieces(t *testing.T) {
	f := newFixture(t)
	meta := make([]byte, commitBytes+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(meta)
	keys := func() (n int) {
		it, err := f.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte(piecePrefix), UpperBound: []byte(headKey)})
		require.NoError(t, err)
		defer it.Close()
		for ok := it.First(); ok; ok = it.Next() {
			n++
		}
		return n
	}
	require.NoError(t, f.EndBlock(1, meta, false))
	require.Zero(t, keys())
	require.NoError(t, f.EndBlock(2, meta[1:], true))
	require.NoError(t, f.EndBlock(3, meta, true))
	f.restart()

	require.NoError(t, f.Forget(2))
	require.NoError(t, f.Sync())

	require.Equal(t, 9+1, keys(), "the pieces of block 3, and their number")
	forgotten, err := f.Meta(2)
	require.NoError(t, err)
	require.Nil(t, forgotten)
	kept, err := f.Meta(3)
	require.NoError(t, err)
	require.Equal(t, meta, kept)
}

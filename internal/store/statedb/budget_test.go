package statedb

import (
	"math/rand/v2"
	"runtime/debug"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSharesFitTheBudget(t *testing.T) {
	for budget := int64(8 << 20); budget < 1<<40; budget += budget / 3 {
		s := Options{Budget: budget}.shares()

		require.Equal(t, budget, 2*(s.values+s.pebble)-s.outsideHeap(), "the heap counts twice")
		require.Greater(t, s.pebble, 3*s.memTable, "two memtables must leave space for indexes and filters")
		require.GreaterOrEqual(t, s.values, budget/8)
	}
}

func TestDefaultBudgetFollowsTheLimitAtOpen(t *testing.T) {
	before := debug.SetMemoryLimit(200 << 20)
	d, err := Open(t.TempDir(), Options{})
	debug.SetMemoryLimit(before)
	require.NoError(t, err)
	defer d.Close()

	want := Options{Budget: 50 << 20}.shares()
	require.EqualValues(t, want.values-want.filter(), d.cache.limit)
	require.Equal(t, want, d.options.shares())
}

func TestCacheBytesOverridesTheBudget(t *testing.T) {
	f := cachingFixture(t)
	f.options.CacheBytes = 64 << 20

	applies, err := f.SetBudget(1 << 30)

	require.NoError(t, err)
	require.False(t, applies)
	require.Equal(t, shares{values: 32 << 20, pebble: 64 << 20, memTable: 8 << 20}, f.options.shares())
}

func TestSetBudgetKeepsTheState(t *testing.T) {
	f := cachingFixture(t)
	f.put("key", []byte("value"))
	require.NoError(t, f.EndBlock(1, []byte("meta"), false))

	applies, err := f.SetBudget(16 << 20)

	require.NoError(t, err)
	require.True(t, applies)
	require.EqualValues(t, f.options.shares().values-f.options.shares().filter(), f.cache.limit)
	require.Equal(t, "value", string(f.get("key")))
	require.Equal(t, "value", string(f.get("key")))
	hits, misses := f.Lookups()
	require.Equal(t, [2]uint64{0, 2}, [2]uint64{hits, misses}, "one lookup before the change, and one after it")
}

// A small state has small memtables whatever its budget, and so a short log to replay.
func TestSmallStateIsFlushedEarly(t *testing.T) {
	f, noise := cachingFixture(t), rand.NewChaCha8([32]byte{})
	_, err := f.SetBudget(1 << 30)
	require.NoError(t, err)

	for range 3 * flushedMin / ValueMax {
		value := make([]byte, ValueMax)
		_, _ = noise.Read(value)
		f.put("key", value)
		f.commitBlock()
	}

	require.NoError(t, f.Sync())
	require.Eventually(t, func() bool { return f.pebble.Metrics().WAL.Size <= flushedMin+ValueMax }, time.Minute, time.Millisecond)
}

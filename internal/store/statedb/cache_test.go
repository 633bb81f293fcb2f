package statedb

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestCacheMatchesAMap(t *testing.T) {
	const limit = 15 * overhead                      // not a capacity that append would choose
	for _, longest := range []int{2, 3 * overhead} { // the index fills first, or the records do
		random := rand.New(rand.NewPCG(1, 0))
		c := newCache(limit)
		stored := make(map[string][]byte)
		for step := range 2000 {
			key := fmt.Sprint(random.IntN(20))
			if value, ok := c.find(key); ok {
				require.Equal(t, stored[key], value)
			}
			stored[key] = nil
			if random.IntN(4) > 0 {
				stored[key] = bytes.Repeat([]byte{byte(step)}, random.IntN(longest))
			}
			c.set(key, stored[key])

			value, ok := c.find(key)
			require.True(t, ok)
			require.Equal(t, stored[key], value)
			require.LessOrEqual(t, cap(c.records), limit)
			require.LessOrEqual(t, len(c.index), limit/overhead)
		}
	}
}

func TestCacheTellsCollidingKeysApart(t *testing.T) {
	c := newCache(1 << 10)
	c.set("a", []byte("1"))
	c.index[maphash.String(cacheSeed, "b")] = 0

	_, ok := c.find("b")
	require.False(t, ok)
}

// cachingFixture has the default cache, whereas that of newFixture holds one entry.
func cachingFixture(t *testing.T) *fixture {
	Mounts.Store(mountPoint, vfs.NewMem())
	defer Mounts.Delete(mountPoint)
	d, err := Open(mountPoint, Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return &fixture{d, t}
}

func (f *fixture) get(key string) []byte {
	value, err := f.Get(key)
	require.NoError(f.t, err)
	return value
}

func TestCacheFollowsTheDatabase(t *testing.T) {
	f := cachingFixture(t)
	f.put("changed", []byte("a"))
	f.commitBlock()
	earlier := f.get("changed")

	f.put("changed", []byte("b"))
	f.commitBlock()
	require.Equal(t, "a", string(earlier))
	require.Equal(t, "b", string(f.get("changed")))

	require.NoError(t, f.Restore(bytes.NewReader(snapshotAt(t, 3))))
	require.Equal(t, "3", string(f.get("changed")))

	require.NoError(t, f.BeginRebuild())
	require.Nil(t, f.get("changed"))
}

func TestCacheTellsEmptyFromDeleted(t *testing.T) {
	f := cachingFixture(t)
	for _, value := range [][]byte{{1}, nil, {}, nil, {2}, {}} {
		f.put("key", value)
		f.commitBlock()
		require.Equal(t, value, f.get("key"))
	}
}

func TestRecentKeysAreNotLookedUp(t *testing.T) {
	f := cachingFixture(t)
	lookups := func() int64 {
		blocks := f.pebble.Metrics().BlockCache
		return blocks.Hits + blocks.Misses
	}
	const keys = 1000
	write := func(value string) {
		for i := range keys {
			f.put(job(0, i), []byte(value))
		}
		f.commitBlock()
	}
	write("old")
	require.NoError(t, f.pebble.Flush())

	before := lookups()
	write("new")
	require.Less(t, lookups()-before, int64(keys/10), "only Pebble's own statistics may read tables")
}

package statedb

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func testCache(t *testing.T, limit int64) *cache {
	c := newCache(limit)
	t.Cleanup(c.release)
	return &c
}

func TestCacheMatchesAMap(t *testing.T) {
	const limit = 16 << 10
	for _, longest := range []int{2, 100, 300} { // the index fills first, the segments do, or some values are too long
		random := rand.New(rand.NewPCG(1, 0))
		c, stored, hits := testCache(t, limit), make(map[string][]byte), 0
		for step := range 20_000 {
			key := fmt.Sprint(random.IntN(1 + random.IntN(2000)))
			if value, ok := c.find(key); ok {
				require.Equal(t, stored[key], value)
				hits++
			}

			stored[key] = nil
			if random.IntN(4) > 0 {
				stored[key] = bytes.Repeat([]byte{byte(step)}, random.IntN(longest))
			}
			c.set(key, stored[key])

			require.LessOrEqual(t, c.bytes(), limit)
		}
		require.Greater(t, hits, 1000)
	}
}

func TestCacheTellsCollidingKeysApart(t *testing.T) {
	c := testCache(t, 16<<10)
	c.set("a", []byte("1"))
	c.index.add(uint32(maphash.String(cacheSeed, "b")), c.position(0, 0))

	_, ok := c.find("b")
	require.False(t, ok)
}

// use reads a key as the database does, and reports whether the cache had it.
func (c *cache) use(key int, value []byte) bool {
	_, hit := c.find(fmt.Sprint(key))
	if !hit {
		c.set(fmt.Sprint(key), value)
	}
	return hit
}

// A thousand keys in frequent use stay cached while twenty times the cache's size passes through.
func TestFrequentKeysStayCached(t *testing.T) {
	const frequent, passing = 1000, 80_000
	c, value, misses := testCache(t, 1<<20), make([]byte, 240), 0
	for i := range passing {
		c.use(frequent+i, value)
		if !c.use(i%frequent, value) {
			misses++
		}
	}
	require.Equal(t, frequent, misses)
}

// The hit rate of uniform keys falls in proportion as they outgrow the cache, whatever the size of their values, and
// whatever the cache held before.
func TestCacheHasNoCliff(t *testing.T) {
	longtest.Slow(t)
	const limit = 1 << 20
	random, c := rand.New(rand.NewPCG(1, 0)), testCache(t, limit)
	for _, size := range []int{1000, 8, 240} {
		keys, value, hits := 2*limit/(recordBytes(5, size)+2*slotBytes), make([]byte, size), 0
		for step := range 8 * keys {
			if c.use(size*100_000+random.IntN(keys), value) && step >= 4*keys {
				hits++
			}
		}
		require.Greater(t, float64(hits)/float64(4*keys), 0.3, "of values with %d bytes, half should fit", size)
	}
}

func TestCacheAllocatesAsItFills(t *testing.T) {
	c := testCache(t, 1<<30)
	require.Zero(t, c.bytes())

	c.set("key", nil)
	require.Less(t, c.bytes(), 2*segmentBytesMax)
}

// Values that change their length leave garbage, which displaces no value while the limit is far away.
func TestCacheKeepsAllValuesBelowItsLimit(t *testing.T) {
	const keys = 4000
	c, random := testCache(t, 4<<20), rand.New(rand.NewPCG(1, 0))
	for range 50 * keys {
		c.set(fmt.Sprint(random.IntN(keys)), make([]byte, random.IntN(500)))
	}

	require.Equal(t, keys, c.index.count)
	require.Less(t, c.bytes(), 2<<20)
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

// The budget is allocated as the state grows, so a state that stays small needs a small cache.
func TestCacheOfASmallStateStaysSmall(t *testing.T) {
	longtest.Slow(t)
	const keys, rounds, cacheMax = 200, 150, 16 << 20
	random := rand.New(rand.NewPCG(1, 0))
	name := func(round, i int) string { return fmt.Sprintf("k%01000d", round*keys+i) }
	for load, step := range map[string]func(f *fixture, round, i int){
		"values change their length": func(f *fixture, _, i int) {
			f.put(fmt.Sprint("k", i), make([]byte, 2000+random.IntN(2000)))
		},
		"queue": func(f *fixture, round, i int) {
			f.put(fmt.Sprint("k", round*keys+i), make([]byte, 3000))
			f.put(fmt.Sprint("k", (round-1)*keys+i), nil)
		},
		"reads of absent keys": func(f *fixture, round, i int) { f.get(name(round, i)) },
	} {
		t.Run(load, func(t *testing.T) {
			f := cachingFixture(t)
			_, err := f.SetBudget(2 << 30)
			require.NoError(t, err)

			for round := range rounds {
				for i := range keys {
					step(f, round, i)
				}
				f.commitBlock()
			}

			require.LessOrEqual(t, f.cache.bytes(), cacheMax, "the state never had more than 1 MB")
		})
	}
}

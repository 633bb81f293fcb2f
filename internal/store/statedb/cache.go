package statedb

import (
	"encoding/binary"
	"hash/maphash"
	"math"
)

// cache has the stored values of keys that were recently used. Each write needs the old value for the digest, and a
// lookup in Pebble costs more than hashing it. The cache has no pointers, so the garbage collector does not scan it.
// When it is full, it is emptied (ADR 097).
type cache struct {
	limit   int            // of the records; the index takes about a quarter more at most
	index   map[uint64]int // from the hash of a key to its record; keys that collide replace each other
	records []byte         // each has the lengths of a key and a value, and then both
}

const (
	recordHeadBytes = 8
	absent          = math.MaxUint32 // in place of a value's length
)

var cacheSeed = maphash.MakeSeed()

func newCache(limit int) cache { return cache{limit: limit, index: make(map[uint64]int)} }

// find returns the value of a key, which is nil for an absent key. The next change of the cache may overwrite it.
func (c *cache) find(key string) (value []byte, ok bool) {
	at, ok := c.index[maphash.String(cacheSeed, key)]
	if !ok {
		return nil, false
	}
	keyLen := binary.LittleEndian.Uint32(c.records[at:])
	valueLen := binary.LittleEndian.Uint32(c.records[at+4:])
	body := c.records[at+recordHeadBytes:]
	switch {
	case string(body[:keyLen]) != key:
		return nil, false
	case valueLen == absent:
		return nil, true
	}
	return body[keyLen:][:valueLen], true
}

// set records the value that is stored for a key, or nil if there is none.
func (c *cache) set(key string, value []byte) {
	old, _ := c.find(key)
	if len(old) == len(value) && len(old) > 0 {
		copy(old, value)
		return
	}
	size := recordHeadBytes + len(key) + len(value)
	if len(c.records)+size > c.limit || len(c.index) >= c.limit/overhead {
		clear(c.index)
		c.records = c.records[:0]
	}
	c.reserve(size)
	valueLen := uint32(len(value))
	if value == nil {
		valueLen = absent
	}
	c.index[maphash.String(cacheSeed, key)] = len(c.records)
	c.records = binary.LittleEndian.AppendUint32(c.records, uint32(len(key)))
	c.records = binary.LittleEndian.AppendUint32(c.records, valueLen)
	c.records = append(c.records, key...)
	c.records = append(c.records, value...)
}

// reserve makes space for a record. Unlike append, it exceeds the limit only for a single record that is longer.
func (c *cache) reserve(size int) {
	need := len(c.records) + size
	if need <= cap(c.records) {
		return
	}
	capacity := max(need, min(2*need, c.limit))
	c.records = append(make([]byte, 0, capacity), c.records...)
}

package statedb

import (
	"encoding/binary"
	"hash/maphash"
	"math"
)

// cache has the stored values of the keys in use. Each write needs the old value for the digest, and a lookup in Pebble
// costs more than hashing it. The cache lies outside the heap, so its limit is one on resident memory (ADR 104).
//
// Records are appended to a ring of segments. When the ring is full, the oldest segment keeps only the records that were
// used since its last turn, and takes new ones behind them. That is the CLOCK algorithm, with a small counter. Below the
// limit, the ring grows only if values fill most of it. Otherwise it turns in the same way, but keeps all values.
type cache struct {
	limit        int // of the segments and the index together
	segmentBytes int

	segments [][]byte // their lengths are the bytes in use
	newest   int      // the segment that takes new records; the next one is the oldest
	values   int      // the bytes of the records that have the current value of a key
	index    index
}

const (
	segmentsMin     = 16
	segmentBytesMax = 4 << 20
	cacheBytesMax   = min(recordAlignment<<31, math.MaxInt/2) // a position must fit into the index

	// Each turn of a segment frees at least this fraction of it, which bounds the work of adding a record. Longer records
	// are not cached.
	freedDivisor = 8
)

var cacheSeed = maphash.MakeSeed()

// newCache returns a cache that allocates its memory as it fills. The caller must call release.
func newCache(limit int64) cache {
	bytes := int(min(limit, cacheBytesMax))
	return cache{limit: bytes, segmentBytes: min(bytes/segmentsMin, segmentBytesMax) &^ (recordAlignment - 1)}
}

// release frees the memory. The cache then holds nothing any more.
func (c *cache) release() {
	for _, s := range c.segments {
		free(s)
	}
	free(c.index.slots)
	*c = cache{}
}

// bytes returns the memory that the cache has allocated.
func (c *cache) bytes() int { return len(c.segments)*c.segmentBytes + len(c.index.slots) }

// record is a key and its value in a segment. It begins with the length of the value, the length of the key, and the
// number of its recent uses.
type record []byte

const (
	recordHeadBytes = 8
	recordAlignment = 8
	absent          = math.MaxUint32 // in place of a value's length

	usesAt   = 6
	usesMax  = 3
	replaced = math.MaxUint8 // in place of the uses; the index no longer has the record
)

func recordBytes(keyLen, valueLen int) int {
	return (recordHeadBytes + keyLen + valueLen + recordAlignment - 1) &^ (recordAlignment - 1)
}

func (r record) key() []byte { return r[recordHeadBytes:][:binary.LittleEndian.Uint16(r[4:])] }

func (r record) value() []byte {
	length := binary.LittleEndian.Uint32(r)
	if length == absent {
		return nil
	}
	return r[recordHeadBytes+len(r.key()):][:length]
}

func (r record) hash() uint32 { return uint32(maphash.Bytes(cacheSeed, r.key())) }

func (r record) size() int { return recordBytes(len(r.key()), len(r.value())) }

// valueBytes returns the size of a record unless its key is absent.
func (r record) valueBytes() int {
	if r.value() == nil {
		return 0
	}
	return r.size()
}

func (r record) write(key string, value []byte, uses byte) {
	length := uint32(len(value))
	if value == nil {
		length = absent
	}
	binary.LittleEndian.PutUint32(r, length)
	binary.LittleEndian.PutUint16(r[4:], uint16(len(key)))
	r[usesAt] = uses
	copy(r[recordHeadBytes:], key)
	copy(r[recordHeadBytes+len(key):], value)
}

// position returns the number by which the index names a record. It is never 0.
func (c *cache) position(segment, offset int) uint32 {
	return uint32((segment*c.segmentBytes+offset)/recordAlignment) + 1
}

func (c *cache) recordAt(position uint32) record {
	offset := int(position-1) * recordAlignment
	return c.segments[offset/c.segmentBytes][offset%c.segmentBytes:]
}

// locate returns the record of a key and its position, or nil.
func (c *cache) locate(hash uint32, key string) (record, uint32) {
	for position := range c.index.candidates(hash) {
		if r := c.recordAt(position); string(r.key()) == key {
			return r, position
		}
	}
	return nil, 0
}

// find returns the value of a key, which is nil for an absent key, and counts a use. The next change of the cache may
// overwrite the value.
func (c *cache) find(key string) (value []byte, ok bool) {
	r, _ := c.locate(uint32(maphash.String(cacheSeed, key)), key)
	if r == nil {
		return nil, false
	}
	r[usesAt] = min(r[usesAt]+1, usesMax)
	return r.value(), true
}

// set records the value that is stored for a key, or nil if there is none. That is no use of the key.
func (c *cache) set(key string, value []byte) {
	hash := uint32(maphash.String(cacheSeed, key))
	size := recordBytes(len(key), len(value))
	uses := byte(0)
	if r, position := c.locate(hash, key); r != nil {
		uses = r[usesAt]
		c.values -= r.valueBytes()
		if r.size() == size {
			r.write(key, value, uses)
			c.values += r.valueBytes()
			return
		}
		r[usesAt] = replaced
		c.index.remove(hash, position)
	}
	if size > c.segmentBytes/freedDivisor || len(key) > KeyMax || !c.reserve(size) {
		return
	}
	s := c.segments[c.newest]
	c.segments[c.newest] = s[:len(s)+size]
	r := record(s[len(s):][:size])
	r.write(key, value, uses)
	c.values += r.valueBytes()
	c.index.add(hash, c.position(c.newest, len(s)))
}

// reserve makes space for a record in the index and in the newest segment. It fails only if no memory can be allocated.
func (c *cache) reserve(size int) bool {
	if c.index.full() {
		c.growIndex()
	}
	for c.index.full() || len(c.segments) == 0 || len(c.segments[c.newest])+size > c.segmentBytes {
		roomy := !c.index.full() && c.bytes()+c.segmentBytes <= c.limit
		if roomy && c.needsSegment() {
			if c.addSegment() {
				continue
			}
			roomy = false
		}
		if len(c.segments) == 0 {
			return false
		}
		c.newest = (c.newest + 1) % len(c.segments)
		if roomy {
			c.sweep(c.newest, c.segmentBytes)
		} else {
			c.sweep(c.newest, c.segmentBytes-c.segmentBytes/freedDivisor)
		}
	}
	return true
}

// growIndex doubles the index if more records would fit then. It takes the memory from the segments if it must.
func (c *cache) growIndex() {
	used, grown := 0, len(c.index.slots)+c.index.growth()
	for _, s := range c.segments {
		used += len(s)
	}
	if used+grown+2*c.segmentBytes > c.limit {
		return
	}
	for len(c.segments)*c.segmentBytes+grown > c.limit {
		last := len(c.segments) - 1
		c.sweep(last, 0)
		free(c.segments[last])
		c.segments, c.newest = c.segments[:last], min(c.newest, last-1)
	}
	c.index.grow()
}

// needsSegment reports whether the ring is at its end, and another turn would free less than a third of it.
func (c *cache) needsSegment() bool {
	return c.newest >= len(c.segments)-1 && c.values >= len(c.segments)*c.segmentBytes/3*2
}

// addSegment extends the ring, unless no memory can be allocated.
func (c *cache) addSegment() bool {
	s := allocate(c.segmentBytes)
	if s == nil {
		return false
	}
	c.segments = append(c.segments, s[:0])
	c.newest = len(c.segments) - 1
	return true
}

// sweep evicts the records of a segment that have no use left, and moves the others to its beginning with one use less.
// It keeps at most keptMax bytes. If that is the whole segment, it evicts no value.
func (c *cache) sweep(segment, keptMax int) {
	s, kept := c.segments[segment], 0
	for offset := 0; offset < len(s); {
		r := record(s[offset:])
		r = r[:r.size()]
		position := c.position(segment, offset)
		offset += len(r)
		switch {
		case r[usesAt] == replaced:
			continue
		case keptMax == c.segmentBytes && r.value() != nil:
		case r[usesAt] == 0 || kept+len(r) > keptMax:
			c.values -= r.valueBytes()
			c.index.remove(r.hash(), position)
			continue
		default:
			r[usesAt]--
		}
		if to := c.position(segment, kept); to != position {
			c.index.move(r.hash(), position, to)
			copy(s[kept:], r)
		}
		kept += len(r)
	}
	c.segments[segment] = s[:kept]
}

package statedb

import (
	"encoding/binary"
	"math/bits"
)

// bloomFilter is a set of hashes that may report false positives. All bits of a hash lie in one word, so a lookup misses
// the processor's cache at most once. Without memory, the set contains everything.
type bloomFilter []byte

const (
	wordBytes   = 8
	keysPerWord = 4 // about 0.5 % of absent keys pass a filter that is this full
	bitsPerKey  = 5
)

// newBloomFilter returns a filter that lies outside the heap. The caller must pass it to free.
func newBloomFilter(capacity int64) bloomFilter {
	return allocate(int(capacity / keysPerWord * wordBytes))
}

// locate chooses the word by the high bits of a hash, and the mask by the low ones.
func (f bloomFilter) locate(hash uint64) (word []byte, mask uint64) {
	index, _ := bits.Mul64(hash, uint64(len(f)/wordBytes))
	for range bitsPerKey {
		mask |= 1 << (hash % 64)
		hash /= 64
	}
	return f[index*wordBytes:], mask
}

func (f bloomFilter) add(hash uint64) {
	if len(f) > 0 {
		word, mask := f.locate(hash)
		binary.LittleEndian.PutUint64(word, binary.LittleEndian.Uint64(word)|mask)
	}
}

func (f bloomFilter) mayContain(hash uint64) bool {
	if len(f) == 0 {
		return true
	}
	word, mask := f.locate(hash)
	return binary.LittleEndian.Uint64(word)&mask == mask
}

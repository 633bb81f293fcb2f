package statedb

import (
	"encoding/binary"
	"iter"
)

// index finds the positions of a cache's records by the hashes of their keys. It is a table with linear probing, outside
// the heap. A slot has a hash and a position, or only zeros.
type index struct {
	slots []byte // their number is 0 or a power of two
	count int    // of the slots in use
}

const (
	slotBytes = 8
	slotsMin  = 16
)

func (x *index) size() uint32 { return uint32(len(x.slots) / slotBytes) }

// wrap returns the slot that a hash or a sum of slots stands for.
func (x *index) wrap(i uint32) uint32 { return i & (x.size() - 1) }

func (x *index) get(slot uint32) (hash, position uint32) {
	both := binary.LittleEndian.Uint64(x.slots[int(slot)*slotBytes:])
	return uint32(both >> 32), uint32(both)
}

func (x *index) put(slot, hash, position uint32) {
	binary.LittleEndian.PutUint64(x.slots[int(slot)*slotBytes:], uint64(hash)<<32|uint64(position))
}

// full reports whether another entry would make the probes too long.
func (x *index) full() bool { return x.count >= int(x.size())/4*3 }

// growth returns the bytes that grow adds.
func (x *index) growth() int { return max(len(x.slots), slotsMin*slotBytes) }

// grow doubles the number of slots, unless no memory can be allocated.
func (x *index) grow() {
	next := index{slots: allocate(len(x.slots) + x.growth())}
	if next.slots == nil {
		return
	}
	for slot := range x.size() {
		if hash, position := x.get(slot); position != 0 {
			next.add(hash, position)
		}
	}
	free(x.slots)
	*x = next
}

// candidates yields the positions of the records whose keys have a hash.
func (x *index) candidates(hash uint32) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for slot := hash; x.count > 0; slot++ {
			found, position := x.get(x.wrap(slot))
			if position == 0 || found == hash && !yield(position) {
				return
			}
		}
	}
}

// slotOf returns the first slot from a hash on that has a position, which must exist. For 0, that is a free slot.
func (x *index) slotOf(hash, position uint32) uint32 {
	for slot := x.wrap(hash); ; slot = x.wrap(slot + 1) {
		if _, found := x.get(slot); found == position {
			return slot
		}
	}
}

func (x *index) add(hash, position uint32) {
	x.put(x.slotOf(hash, 0), hash, position)
	x.count++
}

func (x *index) move(hash, from, to uint32) { x.put(x.slotOf(hash, from), hash, to) }

// remove frees a slot, and moves later entries back so that no probe ends before them.
func (x *index) remove(hash, position uint32) {
	hole := x.slotOf(hash, position)
	for slot := x.wrap(hole + 1); ; slot = x.wrap(slot + 1) {
		laterHash, later := x.get(slot)
		if later == 0 {
			break
		}
		if x.wrap(slot-laterHash) >= x.wrap(slot-hole) {
			x.put(hole, laterHash, later)
			hole = slot
		}
	}
	x.put(hole, 0, 0)
	x.count--
}

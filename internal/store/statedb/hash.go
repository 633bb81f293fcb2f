package statedb

import (
	"encoding/binary"

	"lukechampine.com/blake3"
	"lukechampine.com/blake3/guts"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// sumBytes is the size of 1,024 lanes of 16 bits.
const sumBytes = 2048

// lattice is the LtHash of a set of entries (Lewi et al., ePrint 2019/227): the sum, lane by lane, of a long hash of
// each. It resists collisions only if no entry is in the set many times, so callers add each key once.
type lattice struct {
	sum, entry [sumBytes]byte // lanes are little-endian
	input      []byte         // reused by expand
}

func newLattice() *lattice { return new(lattice) }

const entryContext = "twothirds state entry 1"

// entryKey is what BLAKE3 derives from entryContext before it hashes an entry.
var entryKey = func() [8]uint32 {
	root := guts.CompressSlice([]byte(entryContext), &guts.IV, 0, guts.FlagDeriveKeyContext)
	root.Flags |= guts.FlagRoot
	return guts.ChainingValue(root)
}()

// highBits has the highest bit of four lanes. Leaving it out of the arithmetic keeps carries within their lanes.
const highBits = 0x8000_8000_8000_8000

func (l *lattice) add(key, value []byte) {
	l.expand(key, value)
	l.addLanes(&l.entry)
}

func (l *lattice) addLanes(lanes *[sumBytes]byte) {
	for i := 0; i <= sumBytes-8; i += 8 {
		a, b := binary.LittleEndian.Uint64(l.sum[i:i+8]), binary.LittleEndian.Uint64(lanes[i:i+8])
		binary.LittleEndian.PutUint64(l.sum[i:i+8], (a&^highBits+b&^highBits)^((a^b)&highBits))
	}
}

func (l *lattice) remove(key, value []byte) {
	l.expand(key, value)
	for i := 0; i <= sumBytes-8; i += 8 {
		a, b := binary.LittleEndian.Uint64(l.sum[i:i+8]), binary.LittleEndian.Uint64(l.entry[i:i+8])
		binary.LittleEndian.PutUint64(l.sum[i:i+8], ((a|highBits)-b&^highBits)^(^(a^b)&highBits))
	}
}

// expand computes the long hash of an entry. DeriveKey allocates and hashes its context each time, which would cost
// more than a short entry itself.
func (l *lattice) expand(key, value []byte) {
	l.input = binary.BigEndian.AppendUint32(l.input[:0], uint32(len(key)))
	l.input = append(append(l.input, key...), value...)
	if len(l.input) > guts.MaxSIMD*guts.ChunkSize {
		blake3.DeriveKey(l.entry[:], entryContext, l.input)
		return
	}
	const step = guts.MaxSIMD * guts.BlockSize
	root := guts.CompressSlice(l.input, &entryKey, 0, guts.FlagDeriveKeyMaterial)
	root.Flags |= guts.FlagRoot
	for at := 0; at < sumBytes; at += step {
		root.Counter = uint64(at / guts.BlockSize)
		guts.CompressBlocks((*[step]byte)(l.entry[at:]), root)
	}
}

func (l *lattice) digest() message.Digest { return blake3.Sum256(l.sum[:]) }

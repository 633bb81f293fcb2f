package state

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/state/signed"
)

// A window holds the outcomes of a user's highest nonces, from edition 1 on (ADR 117).
//
// The records of the outcomes are sorted by nonce and divided into chunks, like the leaves of a B-tree. The user's head
// entry contains the highest chunk and a directory of the others, which have an entry each:
//
//	directory:  [up to 20: 8 records] [up to 51: 9 records]      highest chunk:  52 53 57 ...
//
// A nonce belongs to the first chunk whose highest nonce is not lower. A chunk that becomes full gives its lower half to
// a new one. So the highest nonce of a listed chunk never changes, and serves as its key. Nonces that arrive roughly in
// order touch only the head, except that one in eight adds a chunk and drops one. Any other order costs one more entry.
//
// The lowest chunk is dropped once the others have signed.Remembered records. Until then it may have a few records too
// many. They make no difference, because a nonce is too old by the count of the higher ones.
//
// The bytes of the directory and the records may belong to the database, so they are replaced and never changed.
type window struct {
	user      string
	inherited uint64 // the highest nonce that the user has used in edition 0, or 0
	directory directory
	highest   chunk
}

// fullChunk is the number of records at which a chunk is split. It decides digests, so it must never change.
const fullChunk = 16

// directory has a row for each chunk but the highest: its highest nonce, and a byte with the number of its records.
type directory []byte

const rowBytes = numberBytes + 1

func (d directory) rows() int            { return len(d) / rowBytes }
func (d directory) nonce(row int) uint64 { return numberAt(d[row*rowBytes:], 0) }

// recordsFrom counts the records of a row and of all later ones.
func (d directory) recordsFrom(row int) (count int) {
	for ; row < d.rows(); row++ {
		count += int(d[row*rowBytes+numberBytes])
	}
	return count
}

// record is a nonce, a block, the hash of the signed message, a byte with the length of the rest, and the result. If the
// value was too long, the rest is only the result's first byte, and the length has the bit lostValue.
type record []byte

const (
	hashOffset   = 2 * numberBytes
	lengthOffset = hashOffset + sha256.Size
	resultOffset = lengthOffset + 1
	lostValue    = 0x80
)

func newRecord(nonce, block uint64, hash [sha256.Size]byte, encoded []byte) record {
	length := byte(len(encoded))
	if len(encoded) > 1+signed.RememberedBytes {
		encoded, length = encoded[:1], 1|lostValue
	}
	return slices.Concat(numbers(nonce, block), hash[:], []byte{length}, encoded)
}

func (r record) nonce() uint64           { return numberAt(r, 0) }
func (r record) block() uint64           { return numberAt(r, 1) }
func (r record) hash() [sha256.Size]byte { return [sha256.Size]byte(r[hashOffset:]) }
func (r record) lost() bool              { return r[lengthOffset]&lostValue != 0 }
func (r record) result() []byte          { return r[resultOffset:] }

// chunk is a list of records in the order of their nonces.
type chunk []record

// parseChunk ignores an incomplete record, which only a faulty member's state can have.
func parseChunk(b []byte) chunk {
	c := make(chunk, 0, fullChunk)
	for len(b) >= resultOffset {
		size := resultOffset + int(b[lengthOffset]&^lostValue)
		if size > len(b) {
			break
		}
		c, b = append(c, b[:size]), b[size:]
	}
	return c
}

// parseHead accepts any bytes. A head is the inherited nonce, a byte with the number of rows, the rows and a chunk.
func parseHead(user string, b []byte) window {
	if len(b) <= numberBytes {
		return window{user: user}
	}
	rest := b[numberBytes+1:]
	end := min(int(b[numberBytes])*rowBytes, len(rest))
	return window{user: user, inherited: numberAt(b, 0), directory: rest[:end], highest: parseChunk(rest[end:])}
}

func (w *window) head() []byte {
	parts := make(chunk, 0, 3+fullChunk)
	parts = append(parts, numbers(w.inherited), record{byte(w.directory.rows())}, record(w.directory))
	return slices.Concat(append(parts, w.highest...)...)
}

func (w *window) chunkKey(nonce uint64) string { return chunkPrefix + w.user + string(numbers(nonce)) }

func (v *View) window(user string) window {
	if head := v.get(headPrefix + user); head != nil {
		return parseHead(user, head)
	}
	w := window{user: user}
	if list := v.nonces(user); len(list) > 0 {
		w.inherited = list[len(list)-1]
	}
	return w
}

// highestNonce returns 0 if the user has used none.
func (w *window) highestNonce() uint64 {
	if len(w.highest) == 0 {
		return w.inherited
	}
	return max(w.inherited, w.highest[len(w.highest)-1].nonce())
}

// position is where the record of a nonce is, or belongs.
type position struct {
	row    int // the number of rows stands for the highest chunk
	chunk  chunk
	index  int
	record record // nil if there is none
	higher int    // how many records have a higher nonce
}

func (w *window) find(v *View, nonce uint64) position {
	p := position{row: w.directory.rows(), chunk: w.highest}
	for p.row > 0 && w.directory.nonce(p.row-1) >= nonce {
		p.row--
	}
	if p.row < w.directory.rows() {
		p.chunk = parseChunk(v.get(w.chunkKey(w.directory.nonce(p.row))))
		p.higher = w.directory.recordsFrom(p.row+1) + len(w.highest)
	}
	for _, r := range p.chunk {
		switch {
		case r.nonce() < nonce:
			p.index++
		case r.nonce() == nonce:
			p.record = r
		default:
			p.higher++
		}
	}
	return p
}

// insert adds a record at the position that find has returned, and stores the window.
func (w *window) insert(v *View, p position, r record) {
	c := slices.Insert(p.chunk, p.index, r)
	before, after := w.directory[:p.row*rowBytes], w.directory[p.row*rowBytes:]
	var rows directory
	if len(c) == fullChunk {
		rows = w.putChunk(v, c[:fullChunk/2])
		c = c[fullChunk/2:]
	}
	if len(after) == 0 {
		w.highest = c
	} else {
		rows = append(rows, w.putChunk(v, c)...)
		after = after[rowBytes:]
	}
	if rows != nil {
		w.directory = slices.Concat(before, rows, after)
	}
	if w.directory.recordsFrom(1)+len(w.highest) >= signed.Remembered {
		v.put(w.chunkKey(w.directory.nonce(0)), nil)
		w.directory = w.directory[rowBytes:]
	}
	v.put(headPrefix+w.user, w.head())
}

// putChunk stores a chunk, and returns its row.
func (w *window) putChunk(v *View, c chunk) directory {
	nonce := c[len(c)-1].nonce()
	v.put(w.chunkKey(nonce), slices.Concat(c...))
	return append(numbers(nonce), byte(len(c)))
}

// String describes the record for the subcommand diff.
func (r record) String() string {
	text := fmt.Sprintf("nonce %d of message %.4x in block %d = %+q", r.nonce(), r.hash(), r.block(), r.result())
	if r.lost() {
		text += "..."
	}
	return "(" + text + ")"
}

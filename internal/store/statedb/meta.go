package statedb

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pieceBytes is the length of the pieces of a long meta. Pebble holds about ten copies of a value while it flushes and
// compacts it, and a meta may have a hundred megabytes.
const pieceBytes = 256 << 10

// piecesMax is more pieces than fit into a batch.
const piecesMax = 4 << 30 / pieceBytes

func pieceKey(seq message.Seq, index uint64) []byte {
	return binary.BigEndian.AppendUint64(numbered(piecePrefix, uint64(seq)), index)
}

// setPieces adds a meta to the batch, which must be committed before the next Forget.
func (d *DB) setPieces(seq message.Seq, meta []byte) {
	count := uint64(0)
	for piece := range slices.Chunk(meta, pieceBytes) {
		_ = d.batch.Set(pieceKey(seq, count), piece, nil)
		count++
	}
	_ = d.batch.Set(numbered(countPrefix, uint64(seq)), numbered("", count), nil)
}

// eachSplit calls visit for the blocks from first to last whose metas are in pieces.
func (d *DB) eachSplit(first, last message.Seq, visit func(seq message.Seq, pieces uint64)) (err error) {
	bounds := pebble.IterOptions{LowerBound: numbered(countPrefix, uint64(first)), UpperBound: numbered(countPrefix, uint64(last+1))}
	it, err := d.pebble.NewIter(&bounds)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		seq := it.Key()[len(countPrefix):]
		count, err := it.ValueAndErr()
		if len(seq) != 8 || len(count) != 8 || binary.BigEndian.Uint64(count) >= piecesMax {
			return cmp.Or(err, fmt.Errorf("%w: the key %q has no number of pieces", ErrDamaged, it.Key()))
		}
		visit(message.Seq(binary.BigEndian.Uint64(seq)), binary.BigEndian.Uint64(count))
	}
	return nil
}

// joinPieces returns a meta that is stored in pieces, or nil.
func (d *DB) joinPieces(seq message.Seq) ([]byte, error) {
	var count uint64
	if err := d.eachSplit(seq, seq, func(_ message.Seq, pieces uint64) { count = pieces }); err != nil {
		return nil, err
	}
	var pieces [][]byte
	for i := range count {
		piece, err := d.stored(pieceKey(seq, i))
		if piece == nil {
			return nil, cmp.Or(err, fmt.Errorf("%w: a piece of the meta of block %d is lost", ErrDamaged, seq))
		}
		pieces = append(pieces, piece)
	}
	return slices.Concat(pieces...), nil
}

// Meta returns the meta of a committed block, or nil.
func (d *DB) Meta(seq message.Seq) (meta []byte, err error) {
	if d.memory != nil {
		return d.memory.metas[seq], d.Err()
	}
	d.awaitCommit()
	err = d.do(func() error {
		meta, err = d.stored(numbered(metaPrefix, uint64(seq)))
		if meta == nil && err == nil {
			meta, err = d.joinPieces(seq)
		}
		return err
	})
	return meta, err
}

// Forget has the next commit delete the metas up to a block. A range deletion would slow down every read.
func (d *DB) Forget(through message.Seq) error {
	if d.memory != nil {
		d.forgetInMemory(through)
		return d.Err()
	}
	d.awaitCommit()
	return d.do(func() error {
		first, last := d.forgotten+1, min(through, d.seq)
		if first > last {
			return nil
		}
		for seq := first; seq <= last; seq++ {
			_ = d.batch.Delete(numbered(metaPrefix, uint64(seq)), nil)
		}
		d.forgotten = last
		return d.eachSplit(first, last, d.deletePieces)
	})
}

func (d *DB) deletePieces(seq message.Seq, pieces uint64) {
	for i := range pieces {
		_ = d.batch.Delete(pieceKey(seq, i), nil)
	}
	_ = d.batch.Delete(numbered(countPrefix, uint64(seq)), nil)
}

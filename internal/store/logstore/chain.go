package logstore

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Index finds blocks by their chain digests. They may lie on several chains, of which one at most is decided.
type Index map[message.Digest]*core.RestoredBlock

// IndexOf returns an index of blocks.
func IndexOf(blocks []core.RestoredBlock) Index {
	x := make(Index, len(blocks))
	for i := range blocks {
		x.Add(&blocks[i])
	}
	return x
}

// Add adds a block to the index.
func (x Index) Add(b *core.RestoredBlock) { x[decided(b).Point.Chain] = b }

// decided returns a block with its place on its chain, as an executor takes it.
func decided(b *core.RestoredBlock) core.Decided {
	return core.Decided{Block: b.Block, Parent: b.Parent, Point: message.Point{Seq: b.Block.Header.Seq, Chain: b.Parent.Extend(b.Block.Header.Digest())}}
}

// Descend follows a chain from at down to block floor, or to the first block that is missing.
func (x Index) Descend(at message.Point, floor message.Seq) message.Point {
	for at.Seq > floor && x[at.Chain] != nil {
		at = message.Point{Seq: at.Seq - 1, Chain: x[at.Chain].Parent}
	}
	return at
}

// errMissing says that the log has a certificate and lacks a block below it. A replica may know that a block is decided
// before it holds the block (spec M5).
var errMissing = errors.New("pbft: the log lacks a block of the decided chain")

// Between returns the blocks of the chain after from and up to end. The chain digest of from may be zero.
func (x Index) Between(from, end message.Point) ([]core.RestoredBlock, error) {
	list := make([]core.RestoredBlock, end.Seq-from.Seq)
	at := end.Chain
	for i := len(list) - 1; i >= 0; i-- {
		b := x[at]
		if b == nil {
			return nil, fmt.Errorf("%w: block %d", errMissing, from.Seq+message.Seq(i)+1)
		}
		list[i], at = *b, b.Parent
	}
	if !from.Chain.IsZero() && at != from.Chain {
		return nil, fmt.Errorf("pbft: the log's chain does not lead back to %v", from)
	}
	return list, nil
}

// Top returns the newest block that a log shows as decided.
func Top(log *core.Restored) message.Point {
	if c := log.Commit; c != nil && c.Seq > log.State.Low.Seq {
		return c.Point()
	}
	return log.State.Low
}

// FindGaps returns the blocks above floor and up to top that a log lacks, in ascending order. The log has no block
// below oldest. certificate returns its checkpoint certificate of a block or nil, and read an index with its blocks
// from first to last. Below a missing block the chain can be followed again only from a certificate, so each gap begins
// after a checkpoint or after floor.
func FindGaps(top message.Point, floor, interval, oldest message.Seq, certificate func(message.Seq) *message.CheckpointCert,
	read func(first, last message.Seq) (Index, error),
) (list []recovery.Range, err error) {
	for at := top; at.Seq > floor; {
		start := max(floor, (at.Seq-1)/interval*interval)
		if at.Seq < oldest {
			start, at.Chain = floor, message.Digest{}
		} else if at.Chain.IsZero() {
			if cert := certificate(at.Seq); cert != nil {
				at = cert.Point()
			}
		}
		if !at.Chain.IsZero() {
			blocks, err := read(max(start+1, oldest), at.Seq)
			if err != nil {
				return nil, err
			}
			at = blocks.Descend(at, start)
		}
		if at.Seq == start {
			continue
		}
		if n := len(list); n > 0 && list[n-1].First == at.Seq+1 {
			list[n-1].First = start + 1
		} else {
			list = append(list, recovery.Range{First: start + 1, Last: at.Seq})
		}
		at = message.Point{Seq: start}
	}
	slices.Reverse(list)
	return list, nil
}

package solo

import (
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
)

// withReadings returns the blocks as a cluster would order them. From edition 3 on, package state postpones the first
// operation that asks for the time. The members then read their clocks, and its client submits it again (spec X14).
func (s *search) withReadings(blocks [][]Op) [][]Op {
	if storeprobe.Of(s.sample) == nil {
		return blocks
	}
	completed := blocks
	s.probe(func(a *actor) {
		for i, block := range blocks {
			ops := slices.DeleteFunc(slices.Clone(block), func(op Op) bool { return op.Query })
			a.performAll(newScript([][]Op{ops}, 0))
			if !a.awaitsTime {
				continue
			}
			var again []Op
			for _, position := range a.postponed {
				again = append(again, ops[position])
			}
			completed = slices.Concat(blocks[:i+1], [][]Op{readingsFor(&again[0]), again}, blocks[i+1:])
			return
		}
	})
	return completed
}

// readingsFor returns a reading of each member that an operation knows. The trials add and remove blocks, so the readings
// claim to be later than any block.
func readingsFor(op *Op) (ops []Op) {
	if op.Members == nil {
		return nil
	}
	now := readings.Nanos(storeprobe.Start)
	reading := readings.Reading{Earliest: now, Latest: now, Block: math.MaxInt32}
	for i, m := range op.Members.List() {
		ops = append(ops, Op{Client: i, Member: m.Key, Data: reading.Op(), Members: op.Members})
	}
	return ops
}

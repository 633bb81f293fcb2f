// Package ranges has the limits on pulls of ranges of blocks that a lagging replica and its peers must share (spec N9).
//
// An answer ends at a checkpoint, so the limits count checkpoint intervals. If each block is a checkpoint, eight intervals
// are fewer blocks than the others decide in a distant member's round trip, and that member would never catch up. Interval 1
// therefore has higher limits.
package ranges

import "github.com/twothirds-bft/twothirds/pbft/message"

// The limits for all intervals but 1. More would burden the peers.
const (
	PerMember = 8 // see Most
	Intervals = 8 // see Reach
)

// The limits for interval 1.
const (
	perMemberOfBlocks = 32
	blocksAhead       = 64
)

// Most returns how many pulls may be outstanding at one member, and how many it answers in one turn.
func Most(interval message.Seq) int {
	if interval == 1 {
		return perMemberOfBlocks
	}
	return PerMember
}

// Reach returns the last block that a replica pulls ahead of its decided chain.
func Reach(decided, interval message.Seq) message.Seq {
	if interval == 1 {
		return decided + blocksAhead
	}
	return (decided/interval + 1 + Intervals) * interval
}

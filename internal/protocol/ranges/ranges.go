// Package ranges has the limits on pulls of ranges of blocks that a lagging replica and its peers must share (spec N9).
//
// An answer ends at a checkpoint, so the limits count checkpoint intervals. If those are short, eight of them are fewer blocks
// than the others decide in a distant member's round trip, and that member would never catch up. The limits therefore grow as
// the interval shrinks.
package ranges

import "github.com/twothirds-bft/twothirds/pbft/message"

// The limits for long intervals. More would burden the peers.
const (
	PerMember = 8 // see Most
	Intervals = 8 // see Reach
)

// Short intervals are pulled so many blocks ahead, in at most so many requests.
const (
	blocksAhead  = 128
	intervalsMax = 64
)

// ahead returns how many intervals beyond the current one a replica pulls.
func ahead(interval message.Seq) message.Seq {
	return min(max(blocksAhead/interval, Intervals), intervalsMax)
}

// Most returns how many pulls may be outstanding at one member, and how many it answers in one turn. Two backups then suffice
// for all that lies within reach.
func Most(interval message.Seq) int { return max(int(ahead(interval)/2), PerMember) }

// Reach returns the last block that a replica pulls ahead of its decided chain.
func Reach(decided, interval message.Seq) message.Seq {
	return (decided/interval + 1 + ahead(interval)) * interval
}

package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The primary bounds the bytes that it puts on its links by their rate (spec B4). Frames cannot be taken back from a
// link, so a backlog has to wait in the pool, where an overdue request can overtake it.

const (
	flightBytesCold   = 256 << 10 // may be in flight while nothing is measured
	coldBytesPerMilli = 2 << 10   // per millisecond of the round trip, if that gives more
	flightBytesMin    = 16 << 10
	flightBlocks      = 4       // the bytes in flight are divided into this many blocks at least
	worthVotesBytes   = 5 << 10 // per member; the votes and headers of a smaller dispersed block take over a tenth of a link
	flightGrowth      = 4       // the limit is at most this multiple of the bytes that have been in flight
)

// flightTime is how long the bytes in flight may take to be decided. It exceeds twice the three message delays of a
// decision, so that retransmissions after packet loss do not shrink the limit. A decision also waits for two syncs, and
// each of them for a sync in progress.
func (t *timing) flightTime() clock.Duration { return t.floor/2 + 3*t.baseRTT + 4*t.syncCost }

// coldBytes returns how many bytes may be in flight while nothing is measured. It grows with the round trip, as the
// timeout does.
func (t *timing) coldBytes() int { return max(flightBytesCold, t.distanceBytes()) }

func (t *timing) distanceBytes() int {
	return int(min(t.baseRTT, clock.Second)/clock.Millisecond) * coldBytesPerMilli
}

// linkWeight returns how many times more of the primary's link a block takes in a form than in pieces.
func (c *Core) linkWeight(f form) int64 {
	if f == formWhole {
		return int64(c.dispersalGain())
	}
	return 1
}

// flightLimit returns how many bytes may be undecided if all are sent in one form (spec B4).
func (c *Core) flightLimit(f form) int {
	return c.rest.lower(min(c.measuredLimit(f), c.growthLimit(f)))
}

// measuredLimit returns the bytes that are delivered in the time that they may be in flight.
func (c *Core) measuredLimit(f form) int {
	if !c.delivery.measured() {
		return c.growthLimit(f)
	}
	return max(c.delivers(f, c.timing.flightTime()+c.fixedDelay()), int(flightBytesMin/c.linkWeight(f)))
}

// growthLimit lets the bytes in flight rise only step by step, because the burst that a traffic shaper lets through
// makes small blocks look too fast.
func (c *Core) growthLimit(f form) int {
	cold := c.timing.coldBytes()
	if c.view > 0 { // too many bytes in flight may have ended the previous view
		cold = min(cold, flightBytesCold/flightGrowth+c.timing.distanceBytes())
	}
	weighted := max(int64(cold), int64(c.delivery.inherited), flightGrowth*c.delivery.peak)
	return int(min(weighted/c.linkWeight(f), 1<<29))
}

// blockBytes returns how large the next block may be. One request always fits. While nothing is measured, near
// members get a load that may be in flight at once as one block, which saves them a sync. A link to distant ones may be
// too narrow to deliver that within a timeout.
func (c *Core) blockBytes(f form) int {
	size := min(c.cfg.BlockBytes, c.growthLimit(f))
	least := 0
	if f == formPieces {
		least = worthVotesBytes * c.n
		size = min(size, max(c.overlapBytes(), least))
	}
	limit := c.measuredLimit(f)
	if c.trials.sends(f) {
		limit = c.delivers(f, c.timing.trialTime())
	}
	undivided := !c.delivery.measured() && !c.timing.distant && c.pool.bytes <= limit
	if limit < c.cfg.WindowBytes && !undivided {
		return min(size, max(limit/flightBlocks, min(least, limit/2)))
	}
	return size
}

// overlapBytes divides the pool, so that the backups forward the pieces of one block while the primary sends those of
// the next.
func (c *Core) overlapBytes() int {
	return max(c.pool.bytes/flightBlocks, c.delivers(formPieces, c.timing.floor/64))
}

// awaitsPieces reports whether the next block waits until most pieces of the last one have left. Blocks that share the
// link would arrive together, so the backups would forward nothing meanwhile, and decisions would be far apart (spec
// B4).
func (c *Core) awaitsPieces() bool {
	d := &c.delivery
	if len(d.blocks) == 0 || !d.measured() {
		return false
	}
	last := d.blocks[len(d.blocks)-1]
	until := last.at.Add(c.cost(formPieces, last.bytes) * 3 / 4)
	if last.form != formPieces || c.due(until) {
		return false
	}
	c.pipeline.until = until
	return true
}

// linksFull reports whether the undecided bytes keep the primary from proposing. Those in each form count as a share of
// that form's limit. Two blocks are always allowed, so that the links carry one while the other is voted on. Dispersed
// blocks take another hop, so there may be three.
func (c *Core) linksFull(undecided formBytes) bool {
	dispersed := undecided[formWhole] == 0
	if c.top <= c.decided.Seq+1+message.Seq(btoi(dispersed)) {
		return false
	}
	whole := int64(c.flightLimit(formWhole))
	pieces := int64(c.flightLimit(formPieces))
	return int64(undecided[formWhole])*pieces+int64(undecided[formPieces])*whole >= whole*pieces
}

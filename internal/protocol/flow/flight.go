package flow

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ColdBytes may be in flight while nothing is measured.
const ColdBytes = 256 << 10

const (
	coldBytesPerMilli = 2 << 10 // per millisecond of the round trip, if that gives more than ColdBytes
	flightBytesMin    = 16 << 10
	flightBlocks      = 4       // the bytes in flight are divided into this many blocks at least
	worthVotesBytes   = 5 << 10 // per member; the votes and headers of a smaller dispersed block take over a tenth of a link
	flightGrowth      = 4       // the limit is at most this multiple of the bytes that have been in flight
)

// FlightTime is how long the bytes in flight may take to be decided. It exceeds twice the three message delays of a
// decision, so that retransmissions after packet loss do not shrink the limit. A decision also waits for two syncs, and
// each of them for a sync in progress.
func FlightTime(floor, baseRTT, sync clock.Duration) clock.Duration {
	return floor/2 + 3*baseRTT + 4*sync
}

// linkTime is the flight time without the part that queues have added. If the links were full during all recent pings,
// Qmin measures their queues and not the distance. More bytes in flight would then lengthen those queues, until a decision
// took longer than the timeout. The first estimate of an idle link is three round trips, so that much counts (spec B4).
// Busy processors delay pings too, and need more in flight, so the queues count as far as half of the timeout covers them.
func (t *Turn) linkTime() clock.Duration {
	queues := max(t.BaseRTT-3*t.RoundTrip, 0)
	covered := min(t.FlightTime, t.Timeout/2)
	return max(t.FlightTime-3*queues, covered)
}

// ColdLimit returns how many bytes may be in flight while nothing is measured. It grows with the round trip, as the
// timeout does.
func ColdLimit(baseRTT clock.Duration) int { return max(ColdBytes, distanceBytes(baseRTT)) }

// CopyGain is the inverse of the share of a link that copies of requests get.
const CopyGain = 8

// CopyCost returns what one of n members is charged for forwarding a client's request. All backups may forward the same one,
// and the primary usually has it already (spec T9).
func CopyCost(size, n int) int { return max(min(size, ColdBytes)*CopyGain*(n-1), size) }

func distanceBytes(baseRTT clock.Duration) int {
	return int(min(baseRTT, clock.Second)/clock.Millisecond) * coldBytesPerMilli
}

// linkWeight returns how many times more of the primary's link a block takes in a form than in pieces.
func (t *Turn) linkWeight(f Form) int64 {
	if f == Whole {
		return int64(t.dispersalGain())
	}
	return 1
}

// flightLimit returns how many bytes may be undecided if all are sent in one form (spec B4).
func (t *Turn) flightLimit(f Form) int {
	return t.rest.lower(min(t.measuredLimit(f), t.growthLimit(f)))
}

// measuredLimit returns the bytes that are delivered in the time that they may be in flight.
func (t *Turn) measuredLimit(f Form) int {
	if !t.delivery.measured() {
		return t.growthLimit(f)
	}
	return max(t.delivers(f, t.linkTime()+t.fixedDelay()), int(flightBytesMin/t.linkWeight(f)))
}

// growthLimit lets the bytes in flight rise only step by step, because the burst that a traffic shaper lets through
// makes small blocks look too fast.
func (t *Turn) growthLimit(f Form) int {
	cold := ColdLimit(t.BaseRTT)
	if t.View > 0 { // the links may be full, and the previous view has shown how much they carry
		cold = min(cold, flightBytesMin+distanceBytes(t.BaseRTT))
	}
	weighted := max(int64(cold), int64(t.delivery.inherited), flightGrowth*t.delivery.peak)
	return int(min(weighted/t.linkWeight(f), 1<<29))
}

// blockBytes returns how large the next block may be. One request always fits. While nothing is measured, near
// members get a load that may be in flight at once as one block, which saves them a sync. A link to distant ones may be
// too narrow to deliver that within a timeout.
func (t *Turn) blockBytes(f Form) int {
	size := min(t.BlockBytes, t.growthLimit(f))
	least := 0
	if f == Pieces {
		least = worthVotesBytes * t.Members
		size = min(size, max(t.overlapBytes(), least))
	}
	limit := t.measuredLimit(f)
	if t.trials.sends(f) {
		limit = t.delivers(f, t.trialTime())
	}
	undivided := !t.delivery.measured() && !t.Distant && t.PoolBytes <= limit
	if limit < t.WindowBytes && !undivided {
		return min(size, max(limit/flightBlocks, min(least, limit/2)))
	}
	return size
}

// overlapBytes divides the pool, so that the backups forward the pieces of one block while the primary sends those of
// the next.
func (t *Turn) overlapBytes() int {
	return max(t.PoolBytes/flightBlocks, t.delivers(Pieces, t.Floor/64))
}

// awaitsPieces reports whether the next block waits until most pieces of the last one have left. Blocks that share the
// link would arrive together, so the backups would forward nothing meanwhile, and decisions would be far apart (spec
// B4).
func (t *Turn) awaitsPieces() bool {
	d := &t.delivery
	if len(d.blocks) == 0 || !d.measured() {
		return false
	}
	last := d.blocks[len(d.blocks)-1]
	until := last.at.Add(t.cost(Pieces, last.bytes) * 3 / 4)
	if last.form != Pieces || t.due(until) {
		return false
	}
	t.pipeline.until = until
	return true
}

// linksFull reports whether the undecided bytes keep the primary from proposing. Those in each form count as a share of
// that form's limit. Two blocks are always allowed, so that the links carry one while the other is voted on. Dispersed
// blocks take another hop, so there may be three.
func (t *Turn) linksFull() bool {
	allowed := message.Seq(2)
	if t.Undecided[Whole] == 0 {
		allowed = 3
	}
	if t.Top < t.Decided+allowed {
		return false
	}
	whole := int64(t.flightLimit(Whole))
	pieces := int64(t.flightLimit(Pieces))
	return int64(t.Undecided[Whole])*pieces+int64(t.Undecided[Pieces])*whole >= whole*pieces
}

package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// flight bounds the bytes that a replica puts on its links by the rate of those links (spec B4, T1). Frames cannot be
// taken back from a link, so a backlog has to wait in the pool, where an overdue request can overtake it.
type flight struct {
	forwarded int           // bytes of forwarded requests that may still be on the link
	drained   clock.Instant // when forwarded was last reduced for the time that has passed
	reported  requestKey    // the last overdue request in this view; a second copy would only delay the next one
	throttled bool          // requests wait to be forwarded

	overdueAfter, waitingAfter clock.Instant // until then, T1 and T4 do not forward requests again (spec P8)
}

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

// flightBytes returns how many bytes of forwarded requests may be on the link (spec T1).
func (c *Core) flightBytes() int {
	t := &c.timing
	bytes := t.link.carries(t.flightTime())
	if bytes == 0 {
		return t.coldBytes()
	}
	return max(bytes, flightBytesMin)
}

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
	weighted := max(int64(cold), flightGrowth*c.delivery.peak)
	return int(min(weighted/c.linkWeight(f), 1<<29))
}

// blockBytes returns how large the next block may be. One request always fits. While nothing is measured, a load that
// may be in flight at once is divided only if it is dispersed.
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
	if limit < c.cfg.WindowBytes && (c.delivery.measured() || c.pool.bytes > limit) {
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
	full := int64(undecided[formWhole])*pieces+int64(undecided[formPieces])*whole >= whole*pieces
	c.timing.link.full = c.timing.link.full || full
	return full
}

// forwardAllowance returns how many bytes of requests may be forwarded now. What was forwarded counts until as many
// bytes are decided, or until the links have had the time to carry it.
func (c *Core) forwardAllowance() int {
	f, t := &c.flight, &c.timing
	limit := c.flightBytes()
	passed := min(c.now.Sub(f.drained), t.flightTime())
	if gone := int(int64(limit) * int64(passed/clock.Microsecond) / int64(max(t.flightTime()/clock.Microsecond, 1))); gone > 0 {
		f.forwarded, f.drained = max(f.forwarded-gone, 0), c.now
	}
	return limit - f.forwarded
}

// forwardWeight returns how many times the forwarded requests of clients count. With dispersal, the flight limit fills
// every link, and all backups may forward the same requests. Each allowance drains twice, by time and by decisions.
// Together they get a quarter, because the primary usually has these requests (spec P7).
func (c *Core) forwardWeight() int {
	if c.dispersalGain() == 1 {
		return 1
	}
	return 8 * (c.n - 1)
}

// noteForwarded counts bytes that were forwarded. The count is bounded, so that it is soon gone after an outage.
func (c *Core) noteForwarded(bytes int) {
	c.forwardAllowance()
	c.flight.forwarded = min(c.flight.forwarded+bytes, max(2*c.flightBytes(), flightBytesCold)*c.forwardWeight())
}

// noteDecided accounts for a decided block: its bytes have left the links, and the primary is credited with their
// transfer time (spec T2).
func (c *Core) noteDecided(n *node) {
	bytes := int(n.header.PayloadSize)
	c.flight.forwarded = max(c.flight.forwarded-bytes, 0)
	carried := bytes
	if n.whole {
		carried *= c.dispersalGain() // the link could have carried that much in pieces (spec P6)
	}
	c.timing.link.decided.note(c.now, carried)
	if l := &c.timing.link; l.probed == 0 && l.step > 0 {
		c.updateRate() // see awaitedPerKB
	}
	if held := c.ownBlock(min(c.held, n.point.Seq)); held != nil { // a body may arrive after its decision
		c.timing.link.noteBlock(held, worthVotesBytes*c.n*btoi(c.timing.link.dispersed))
	}
	c.creditTransfer(c.timing.link.transfer(bytes))
}

// rateSlack is how many times slower than the quorum's rate a primary may be.
const rateSlack = 2

// creditTransfer credits the primary with the time that a quorum would have needed to transfer a block that was just
// decided (spec T2). The progress timer never has more than its full length left, so a primary cannot save up credit.
func (c *Core) creditTransfer(transfer clock.Duration) {
	t := &c.timing
	if transfer == 0 || c.changingView() {
		return
	}
	if !c.missesPieces() {
		t.turnaround.lateFor -= min(t.turnaround.lateFor, rateSlack*transfer)
	}
	t.busyTo = earliest(latest(t.busyTo, c.now).Add(rateSlack*transfer), c.now.Add(t.timeout()))
	if transfer = min(transfer, c.creditMax()-t.credited); transfer > 0 && !t.progress.IsZero() {
		before := t.progress
		t.progress = latest(t.progress, earliest(t.progress.Add(rateSlack*transfer), c.now.Add(t.timeout())))
		t.credited += min(transfer, t.progress.Sub(before)) // a rate that is measured too low must not use up the credit
	}
}

// creditMax returns the most transfer time that is credited for one obligation, which bounds censorship. A primary
// proposes an overdue request next, so only the bytes in flight come before it. An unsigned request cannot be reported
// as overdue (spec X6), and may have the primary's whole pool ahead of it. The blocks that end an epoch may all be
// full.
func (c *Core) creditMax() clock.Duration {
	t := &c.timing
	if t.oldest.fill != 0 {
		return 2 * t.cap
	}
	if c.cfg.Unsigned {
		return min(2*t.cap, t.link.transfer(c.cfg.PoolBytes))
	}
	return min(2*t.cap, 4*t.timeout())
}

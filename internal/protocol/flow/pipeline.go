package flow

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pipeline limits the number of small blocks in flight to what the cluster handles without queueing (spec B4). Each
// block costs every replica signatures, syncs and messages, whatever its size. When the replicas are saturated,
// requests should wait at the primary, where the next block batches all of them. A block that is already proposed only
// queues at each step.
//
// The depth follows the latency of one sampled block at a time, like the window of FAST TCP (Wei, Jin, Low and Hegde,
// IEEE/ACM ToN 2006). In each round it becomes u*least/latency + 1, where u blocks were undecided. It stays at one or
// two if the latency comes from queueing. If the latency comes from distance, it grows as far as the primary uses it.
type pipeline struct {
	depth     message.Seq    // undecided blocks at which a small block waits; 0 while nothing is measured
	sample    message.Seq    // the seq of the block whose latency is measured, 0 if none
	undecided message.Seq    // undecided blocks when it was proposed, including itself
	sent      clock.Instant  // when it was proposed
	least     clock.Duration // least latency in the last period and this one
	next      clock.Duration // least latency in this period
	since     clock.Instant  // when this period began
	heldSince clock.Instant  // since when a small block waits, zero if none does
	until     clock.Instant  // when it is proposed at the latest
}

const (
	pipelinePeriod = 10 * clock.Second // each period starts at depth 1, to measure the least latency again
	smallBytes     = 32 << 10          // per member; a batch of this size justifies a block of its own
)

// holdBack reports whether a small batch should wait for undecided blocks. It waits for at most floor/64, and not at
// all if a request is overdue or a filler block would take its place (spec B4, T9, G5).
//
// The size that justifies a block grows with the cluster, because the number of votes does. The votes on a block cost
// each replica about 25 us per member, and 32 KB of requests cost about twice that.
func (t *Turn) holdBack(blockBytes int) bool {
	w := &t.pipeline
	small := t.Waiting < t.BlockRequests && t.waitingBytes() < min(smallBytes*t.Members, blockBytes) && !t.Overdue
	if !small || t.EpochEnds || w.depth == 0 || t.Top-t.Decided < w.depth {
		return false
	}
	since := t.heldSince
	if since.IsZero() {
		since = t.Now
	}
	until := since.Add(t.Floor / 64)
	if !t.Now.Before(until) {
		return false
	}
	w.heldSince, w.until = since, until
	return true
}

// release ends the wait of a block. Each turn decides anew whether it waits.
func (w *pipeline) release() {
	w.heldSince = clock.Instant{}
	w.until = clock.Instant{}
}

// onProposed begins to measure a block if none is being measured.
func (w *pipeline) onProposed(now clock.Instant, s, decided message.Seq) {
	if w.sample == 0 {
		w.sample, w.undecided, w.sent = s, s-decided, now
	}
}

// onDecided ends the measurement of a block.
func (w *pipeline) onDecided(now clock.Instant, s message.Seq) {
	if w.sample == 0 || s < w.sample {
		return
	}
	took := max(now.Sub(w.sent), 1)
	w.sample = 0
	if w.next == 0 || took < w.next {
		w.next = took
	}
	if w.least == 0 || took < w.least {
		w.least = took
	}
	switch {
	case now.Sub(w.since) >= pipelinePeriod:
		w.least, w.next, w.since, w.depth = w.next, 0, now, 1
	case took <= w.least+w.least/8:
		w.depth = w.undecided + w.undecided/2 + 1
	default:
		w.depth = 1 + message.Seq(uint64(w.undecided)*uint64(w.least)/uint64(took))
	}
}

package flow

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Form is how a primary sends the body of a block.
type Form uint8

// A block goes to each backup whole, or in pieces that the backups forward to each other (spec P1).
const (
	Whole Form = iota
	Pieces
	formCount
)

func (f Form) other() Form { return Pieces - f }

// hops returns how many links a block crosses on its way to a backup.
func (f Form) hops() clock.Duration { return 1 + clock.Duration(f) }

// Bytes counts the bytes of blocks by their form.
type Bytes [formCount]int

func (b Bytes) total() int { return b[Whole] + b[Pieces] }

// delivery measures how fast a primary's blocks reach a quorum, in each form (spec B7). A block is delivered once a
// quorum has prepared it. The measurement thus includes whatever is slowest: the primary's link, the backups that
// forward pieces, or the processors.
type delivery struct {
	blocks    []sentBlock       // the undelivered blocks of this view, in order
	lastAt    clock.Instant     // when the last block was delivered
	piecesAt  clock.Instant     // the same for dispersed blocks
	delays    [2]clock.Duration // the last two samples of fixedDelay
	peak      int64             // the highest inFlight of a delivered block
	inherited int               // the bytes that the previous view has recently decided in one flight time
	gauges    [formCount]gauge
}

// restart forgets the blocks of the last view. The samples stay for this replica's next term.
func (d *delivery) restart(inherited int) {
	*d = delivery{gauges: d.gauges, delays: d.delays, peak: d.peak, inherited: inherited}
	for f := range d.gauges {
		d.gauges[f].round = round{}
	}
}

// sentBlock is a block that this replica has proposed.
type sentBlock struct {
	seq      message.Seq
	form     Form
	bytes    int
	inFlight int64 // undecided bytes when it was proposed, including its own, by their linkWeight
	at       clock.Instant
}

// gauge is the measurement of one form.
type gauge struct {
	samples [8]clock.Duration // time per KB of the last rounds, the newest first; 0 before the first round
	settled bool              // otherwise they are of a trial or a light load, and the next replaces them
	round   round
}

// round collects the deliveries that make one sample.
type round struct {
	began clock.Instant
	bytes int
	busy  clock.Duration // time during which a block was undelivered for longer than its message delays
}

const (
	// AssumedPerKB is the time per KB of a link that is not measured yet: 16 Mbit/s. It is low, because needless
	// dispersal costs one message delay, but whole blocks on a narrow link may cost the view.
	AssumedPerKB = 500 * clock.Microsecond

	roundBytesMin = 4 << 10 // the transfer time of less would be hidden by jitter
)

// perKB returns the better of the last two samples, so that one stall changes nothing. It is 0 if there is none.
func (g *gauge) perKB() clock.Duration { return min(g.samples[0], g.samples[1]) }

// note records a sample.
func (g *gauge) note(perKB clock.Duration) {
	if !g.settled {
		for i := range g.samples {
			g.samples[i] = perKB
		}
	}
	copy(g.samples[1:], g.samples[:])
	g.samples[0] = perKB
}

// measured reports whether either form has a sample.
func (d *delivery) measured() bool {
	return d.gauges[Whole].perKB() > 0 || d.gauges[Pieces].perKB() > 0
}

func bytesOf(blocks []sentBlock) (bytes Bytes) {
	for _, b := range blocks {
		bytes[b.form] += b.bytes
	}
	return bytes
}

// costPerKB returns how long the delivery of 1 KB takes in a form. Until that is measured, it assumes that the
// primary's link is the limit. The result is positive.
func (t *Turn) costPerKB(f Form) clock.Duration {
	g := &t.delivery.gauges
	if g[f].perKB() > 0 {
		return g[f].perKB()
	}
	gain := clock.Duration(t.dispersalGain())
	whole := max(g[Whole].perKB(), gain*g[Pieces].perKB())
	if whole == 0 {
		whole = AssumedPerKB * clock.Duration(t.Members-1)
	}
	if f == Pieces {
		return max(whole/gain, 1)
	}
	return max(whole, 1)
}

// cost returns how long the delivery of so many bytes takes in a form, without the message delays.
func (t *Turn) cost(f Form, bytes int) clock.Duration {
	return t.costPerKB(f) * clock.Duration(bytes) / 1024
}

// delivers is the inverse of cost.
func (t *Turn) delivers(f Form, d clock.Duration) int {
	return int(min(min(d, 3600*clock.Second)*1024/t.costPerKB(f), 1<<29))
}

// fixedDelay returns how much longer than its size explains a block takes that has no other ahead of it. A slow signer
// causes such a delay, and fewer bytes in flight would not shorten it.
func (t *Turn) fixedDelay() clock.Duration {
	return min(t.delivery.delays[0], t.delivery.delays[1], t.Floor/2)
}

// noteSent begins to measure a block that was just proposed.
func (t *Turn) noteSent(s message.Seq, f Form, bytes int) {
	undecided := t.Undecided
	undecided[f] += bytes
	t.delivery.blocks = append(t.delivery.blocks, sentBlock{
		seq: s, form: f, bytes: bytes, at: t.Now,
		inFlight: int64(undecided[Whole])*t.linkWeight(Whole) + int64(undecided[Pieces]),
	})
}

// measureDelivery measures the blocks that a quorum has prepared in this turn.
func (t *Turn) measureDelivery(through message.Seq) {
	d := &t.delivery
	count := 0
	for count < len(d.blocks) && d.blocks[count].seq <= through {
		d.peak = max(d.peak, d.blocks[count].inFlight)
		count++
	}
	if count == 0 {
		return
	}
	trip := t.RoundTrip
	first := d.blocks[0]
	last := d.blocks[count-1]
	alone := !first.at.Before(d.lastAt)
	f, late := d.deliver(t.Now, count, trip)
	if alone && trip > 0 {
		d.delays[1] = d.delays[0]
		d.delays[0] = max(late-f.hops()*t.cost(f, first.bytes), 0)
	}
	switch {
	case t.trials.endsWith(through):
		t.endTrial()
	case !t.trials.tries(f) && t.roundComplete(f, last):
		t.endRound(f, late > trip+t.Floor/64)
	}
}

// roundComplete reports whether the round of a form gives a sample, now that the block last is delivered.
//
// Blocks that are in flight together share the links, so they are delivered in a burst. A round that ended within the
// burst would get their time, and the next one would get their bytes and seem several times faster than the links. A round
// therefore outlasts the blocks that were in flight when it began (spec B7).
func (t *Turn) roundComplete(f Form, last sentBlock) bool {
	r := &t.delivery.gauges[f].round
	longEnough := r.bytes >= roundBytesMin && t.Now.Sub(r.began) >= t.Floor/4+t.RoundTrip
	burstOver := len(t.delivery.blocks) == 0 || !last.at.Before(r.began)
	return longEnough && burstOver
}

// deliver moves the oldest blocks to the round of their form. It returns that form, and how much longer than its
// message delays the first block has taken. Blocks are prepared in order, so a whole block that may have waited for
// earlier pieces says nothing about its own form.
func (d *delivery) deliver(now clock.Instant, count int, trip clock.Duration) (f Form, late clock.Duration) {
	bytes := bytesOf(d.blocks[:count])
	sent := d.blocks[0].at
	due := sent.Add(trip)
	free := d.lastAt // from then on, these blocks were the oldest
	if bytes[Pieces] > 0 {
		f = Pieces
		due = due.Add(trip / 2)
		if d.lastAt.After(d.piecesAt) {
			free = free.Add(trip / 2)
		}
		d.piecesAt = now
		d.gauges[Whole].round = round{} // small blocks in the gaps between pieces would look too fast
	}
	if trip > 0 && (f == Pieces || !d.piecesAt.After(due)) {
		r := &d.gauges[f].round
		if r.bytes == 0 {
			r.began = latest(sent, d.lastAt)
		}
		r.bytes += bytes[f]
		r.busy += max(now.Sub(latest(due, free)), 0)
	}
	d.lastAt = now
	d.blocks = slices.Delete(d.blocks, 0, count)
	return f, now.Sub(due)
}

// endRound takes a sample. If the round's last blocks have not queued, their time was mostly jitter and fixed costs, so
// the sample is only an upper bound.
func (t *Turn) endRound(f Form, queued bool) {
	g := &t.delivery.gauges[f]
	if g.round.bytes == 0 {
		return
	}
	busy := g.round.busy + t.RoundTrip/16 // the round trip is not known more exactly
	perKB := max(min(busy, t.Cap)*1024/clock.Duration(g.round.bytes), 1)
	if queued || perKB < t.costPerKB(f) {
		g.note(perKB)
	}
	if queued && !t.trials.tries(f) {
		g.settled = true
	}
	g.round = round{}
	t.trials.onRound(f, t.fasterForm())
}

func latest(a, b clock.Instant) clock.Instant {
	if a.After(b) {
		return a
	}
	return b
}

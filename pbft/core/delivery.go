package core

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// form is how a primary sends the body of a block.
type form uint8

const (
	formWhole form = iota
	formPieces
	formCount
)

func (f form) other() form { return formPieces - f }

// hops returns how many links a block crosses on its way to a backup.
func (f form) hops() clock.Duration { return 1 + clock.Duration(f) }

// formBytes counts the bytes of blocks by their form.
type formBytes [formCount]int

func (b formBytes) total() int { return b[formWhole] + b[formPieces] }

// form returns how a block was sent. An inherited block counts as dispersed.
func (n *node) form() form {
	if n.whole {
		return formWhole
	}
	return formPieces
}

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
	form     form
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
	// assumedPerKB is the time per KB of a link that is not measured yet: 16 Mbit/s. It is low, because needless
	// dispersal costs one message delay, but whole blocks on a narrow link may cost the view.
	assumedPerKB = 500 * clock.Microsecond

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
	return d.gauges[formWhole].perKB() > 0 || d.gauges[formPieces].perKB() > 0
}

func bytesOf(blocks []sentBlock) (bytes formBytes) {
	for _, b := range blocks {
		bytes[b.form] += b.bytes
	}
	return bytes
}

// costPerKB returns how long the delivery of 1 KB takes in a form. Until that is measured, it assumes that the
// primary's link is the limit. The result is positive.
func (c *Core) costPerKB(f form) clock.Duration {
	g := &c.delivery.gauges
	if g[f].perKB() > 0 {
		return g[f].perKB()
	}
	gain := clock.Duration(c.dispersalGain())
	whole := max(g[formWhole].perKB(), gain*g[formPieces].perKB())
	if whole == 0 {
		whole = assumedPerKB * clock.Duration(c.n-1)
	}
	if f == formPieces {
		return max(whole/gain, 1)
	}
	return max(whole, 1)
}

// cost returns how long the delivery of so many bytes takes in a form, without the message delays.
func (c *Core) cost(f form, bytes int) clock.Duration {
	return c.costPerKB(f) * clock.Duration(bytes) / 1024
}

// delivers is the inverse of cost.
func (c *Core) delivers(f form, d clock.Duration) int {
	return int(min(min(d, 3600*clock.Second)*1024/c.costPerKB(f), 1<<29))
}

// fixedDelay returns how much longer than its size explains a block takes that has no other ahead of it. A slow signer
// causes such a delay, and fewer bytes in flight would not shorten it.
func (c *Core) fixedDelay() clock.Duration {
	return min(c.delivery.delays[0], c.delivery.delays[1], c.timing.floor/2)
}

// noteSent begins to measure a block that was just proposed.
func (c *Core) noteSent(n *node, undecided formBytes) {
	c.delivery.blocks = append(c.delivery.blocks, sentBlock{
		seq: n.point.Seq, form: n.form(), bytes: int(n.header.PayloadSize), at: c.now,
		inFlight: int64(undecided[formWhole])*c.linkWeight(formWhole) + int64(undecided[formPieces]),
	})
}

// measureDelivery measures the blocks that a quorum has prepared in this turn.
func (c *Core) measureDelivery() {
	d := &c.delivery
	through := max(c.prepares.certified(), c.decided.Seq)
	count := 0
	for count < len(d.blocks) && d.blocks[count].seq <= through {
		d.peak = max(d.peak, d.blocks[count].inFlight)
		count++
	}
	if count == 0 {
		return
	}
	trip := c.shortestRoundTrip()
	first := d.blocks[0]
	alone := !first.at.Before(d.lastAt)
	f, late := d.deliver(c.now, count, trip)
	if alone && trip > 0 {
		d.delays[1] = d.delays[0]
		d.delays[0] = max(late-f.hops()*c.cost(f, first.bytes), 0)
	}
	r := &d.gauges[f].round
	switch {
	case c.trials.endsWith(through):
		c.endTrial()
	case !c.trials.tries(f) && r.bytes >= roundBytesMin && c.now.Sub(r.began) >= c.timing.floor/4+trip:
		c.endRound(f, late > trip+c.timing.floor/64)
	}
}

// deliver moves the oldest blocks to the round of their form. It returns that form, and how much longer than its
// message delays the first block has taken. Blocks are prepared in order, so a whole block that may have waited for
// earlier pieces says nothing about its own form.
func (d *delivery) deliver(now clock.Instant, count int, trip clock.Duration) (f form, late clock.Duration) {
	bytes := bytesOf(d.blocks[:count])
	sent := d.blocks[0].at
	due := sent.Add(trip)
	free := d.lastAt // from then on, these blocks were the oldest
	if bytes[formPieces] > 0 {
		f = formPieces
		due = due.Add(trip / 2)
		if d.lastAt.After(d.piecesAt) {
			free = free.Add(trip / 2)
		}
		d.piecesAt = now
		d.gauges[formWhole].round = round{} // small blocks in the gaps between pieces would look too fast
	}
	if trip > 0 && (f == formPieces || !d.piecesAt.After(due)) {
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
func (c *Core) endRound(f form, queued bool) {
	g := &c.delivery.gauges[f]
	if g.round.bytes == 0 {
		return
	}
	busy := g.round.busy + c.shortestRoundTrip()/16 // the round trip is not known more exactly
	perKB := max(min(busy, c.timing.cap)*1024/clock.Duration(g.round.bytes), 1)
	if queued || perKB < c.costPerKB(f) {
		g.note(perKB)
	}
	if queued && !c.trials.tries(f) {
		g.settled = true
	}
	g.round = round{}
	c.trials.onRound(f, c.fasterForm())
}

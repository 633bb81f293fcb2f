package share

import (
	"math/bits"

	"github.com/twothirds-bft/twothirds/clock"
)

// Linger is how long the place of a caller that has just been answered is kept for its next call. A caller that finds no
// spare capacity should ask again after that time.
const Linger = 4 * clock.Millisecond

// portionMin is the least work that is worth a Pass of its own.
const portionMin Work = 5000

// Gate measures the spare capacity of a first-in, first-out stage. The zero value has some only while the stage is empty.
type Gate struct {
	flight Work // has entered the stage and not left it
	limit  Work // what the stage finishes within the target time

	lingering [2]Work // the light work that has left in this period of Linger, and in the one before
	period    clock.Instant
}

// Pass is work that goes through a stage together, such as a block or a call.
type Pass struct {
	Work  Work // an estimate
	Light Work // the part of it from sources that have less than half of all work

	Entered clock.Instant // set by Enter
	queue   Work          // the work in the stage when it had entered
}

// Portion returns how much of the spare capacity one Pass should use. Several must overlap to keep the stage busy.
func (g *Gate) Portion() Work { return max(g.limit/8, portionMin) }

// Empty forgets the work in the stage.
func (g *Gate) Empty() { g.flight = 0 }

// Spare reports whether the stage has no more work than keeps it busy.
func (g *Gate) Spare(now clock.Instant) bool {
	g.age(now)
	return g.flight+g.lingering[0]+g.lingering[1] <= g.limit
}

func (g *Gate) age(now clock.Instant) {
	switch passed := now.Sub(g.period); {
	case passed >= 2*Linger:
		g.lingering, g.period = [2]Work{}, now
	case passed >= Linger:
		g.lingering, g.period = [2]Work{0, g.lingering[0]}, now
	}
}

// Enter notes that work enters the stage, whether or not there is spare capacity.
func (g *Gate) Enter(now clock.Instant, p *Pass) {
	g.flight += p.Work
	p.Entered, p.queue = now, g.flight
}

// Leave notes that work has left the stage. It scales the queue that the work had joined to the one that would have taken
// the target time. A target of zero says that this work's time shows nothing about the queue.
func (g *Gate) Leave(now clock.Instant, p Pass, target clock.Duration) {
	g.age(now)
	g.flight -= p.Work
	g.lingering[0] += p.Light
	if target == 0 {
		return
	}
	took := max(now.Sub(p.Entered), target/4, 1)
	limit := scale(p.queue, int64(target), int64(took))
	switch {
	case limit > g.limit:
		g.limit = limit
	case took > target:
		weight := min(p.Work, p.queue/2) // so that one late block does not close the gate
		g.limit -= scale(g.limit-limit, weight, max(p.queue, g.limit, 1))
	}
}

// scale returns w * num / den, where the product may exceed 64 bits. No argument is negative, and num / den is small.
func scale(w Work, num, den int64) Work {
	hi, lo := bits.Mul64(uint64(w), uint64(num))
	quotient, _ := bits.Div64(hi, lo, uint64(den))
	return Work(quotient)
}

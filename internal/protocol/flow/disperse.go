package flow

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// dispersalGain returns by what factor dispersal shortens the sending of a block, or 1 if it is not in use (spec P2).
func (t *Turn) dispersalGain() int {
	if t.Code.Usable() {
		return t.Code.Needed
	}
	return 1
}

// fasterForm returns the form that delivers blocks faster. Pieces must be faster by a fifth, because they also cost a
// message delay, half as much traffic again, and processor time.
func (t *Turn) fasterForm() Form {
	if 6*t.costPerKB(Pieces) <= 5*t.bestWholePerKB() {
		return Pieces
	}
	return Whole
}

// bestWholePerKB returns the cost of whole blocks in their better rounds. A link limits all rounds alike, whereas the
// pace of busy processors varies. The very best rounds may only have collected the delayed votes of earlier ones.
func (t *Turn) bestWholePerKB() clock.Duration {
	samples := t.delivery.gauges[Whole].samples
	slices.Sort(samples[:])
	return cmp.Or(samples[len(samples)/4], t.costPerKB(Whole))
}

// nextForm returns the form of the next block, given the bytes of the requests that are in no block yet. It begins a
// trial if one is due. A light load is sent whole, because that saves a message delay (spec P2).
func (t *Turn) nextForm(waiting int) Form {
	if t.trials.left > 0 {
		return t.trials.form
	}
	backlog := waiting + bytesOf(t.delivery.blocks).total()
	light := t.cost(Whole, backlog) <= 2*t.RoundTrip+t.Floor/64
	if light || t.dispersalGain() == 1 {
		return Whole
	}
	slower := t.fasterForm().other()
	if t.trialDue(slower, backlog) {
		t.beginTrial(slower, backlog)
		return slower
	}
	return slower.other()
}

// settleForm returns the form of a new block that was planned in form f, now that its size is known (spec P2).
func (t *Turn) settleForm(f Form, s message.Seq, size int) Form {
	if t.trials.sends(f) {
		t.chargeTrial(s, size)
		// A request cannot be divided, so the trial of a large one might cost the view. Its pieces take two hops.
		if t.cost(f, size) > 2*t.cost(Pieces, size)+t.linkTime() {
			t.trials.left = 0
			f = Pieces
		}
	}
	if f == Pieces && !t.Code.Saves(size) {
		return Whole
	}
	return f
}

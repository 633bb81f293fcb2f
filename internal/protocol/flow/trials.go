package flow

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// trials schedules the blocks that a busy primary sends in the slower form, to learn whether it is still slower (spec
// P2).
type trials struct {
	running    bool // the newest trial has no result yet
	form       Form
	left       clock.Duration // cost of the blocks that it has yet to send
	last       message.Seq    // its newest block
	lastAt     clock.Instant  // when that was proposed; zero before the first
	backlog    int            // bytes that were undelivered when it began
	wholePerKB clock.Duration // bestWholePerKB at that time

	unused [formCount]int // rounds since a form was last measured or tried
	pause  [formCount]int // rounds that it stays unused
}

// Each trial lengthens the pause before the next one. At the longest, trials take about 2% of the time.
const (
	trialBackoff  = 8
	trialPauseMax = 64
)

// tries reports whether a trial of form f is running.
func (r *trials) tries(f Form) bool { return r.running && r.form == f }

// sends reports whether the next block in form f belongs to a trial.
func (r *trials) sends(f Form) bool { return r.tries(f) && r.left > 0 }

// endsWith reports whether the running trial is complete once block s is delivered.
func (r *trials) endsWith(s message.Seq) bool { return r.running && r.left <= 0 && s >= r.last }

// onRound counts a round in form f. A form that has long been the faster one is soon tried again when it loses.
func (r *trials) onRound(f, faster Form) {
	r.unused[f] = 0
	r.unused[f.other()] = min(r.unused[f.other()]+1, trialPauseMax+1)
	if f == faster {
		r.pause[f] /= 2
	}
}

// trialDue reports whether the slower form has had its pause. If whole blocks are now much faster than the last trial
// expected, that trial was too short or fell into a stall. Pieces also get another trial under a much heavier load.
func (t *Turn) trialDue(slower Form, backlog int) bool {
	r := &t.trials
	if r.running || r.unused[slower] == 0 {
		return false
	}
	outdated := 2*t.bestWholePerKB() < r.wholePerKB
	heavier := slower == Pieces && backlog/4 > r.backlog
	return r.unused[slower] > r.pause[slower] || outdated || heavier
}

// trialTime is how long the blocks of one trial are expected to take.
func (t *Turn) trialTime() clock.Duration { return t.Floor / 4 }

func (t *Turn) beginTrial(f Form, backlog int) {
	r := &t.trials
	r.running = true
	r.form = f
	r.left = t.trialTime()
	r.lastAt = clock.Instant{}
	r.backlog = backlog
	r.wholePerKB = t.bestWholePerKB()
	r.unused[f] = 0
	r.pause[f] = min(trialBackoff*max(r.pause[f], 1), trialPauseMax)
	t.delivery.gauges[f].round = round{}
}

// chargeTrial counts a block of a trial. Idle time counts too, so that a trial also ends soon under a light load.
func (t *Turn) chargeTrial(s message.Seq, size int) {
	r := &t.trials
	spent := t.cost(r.form, size)
	if !r.lastAt.IsZero() {
		spent = max(spent, t.Now.Sub(r.lastAt))
	} else if r.form == Pieces {
		spent = min(spent, r.left/2) // a single block would not show that the two hops overlap
	}
	r.left -= spent
	r.last = s
	r.lastAt = t.Now
}

// endTrial takes the trial's sample. Whole blocks that have lost by far get the longest pause at once, because their
// trials cost the most.
func (t *Turn) endTrial() {
	r := &t.trials
	g := &t.delivery.gauges[r.form]
	g.settled = false
	g.round.busy -= g.round.busy / (flightBlocks + 1) // the time of about one more block has filled the pipeline
	t.endRound(r.form, true)
	r.running = false
	if t.costPerKB(Whole) >= 3*t.costPerKB(Pieces) {
		r.pause[Whole] = trialPauseMax
	}
}

// trialWaits reports whether a trial of whole blocks must wait for earlier pieces, which would hide its time.
func (t *Turn) trialWaits() bool {
	return t.trials.sends(Whole) && bytesOf(t.delivery.blocks)[Pieces] > 0
}

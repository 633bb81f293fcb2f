package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// trials schedules the blocks that a busy primary sends in the slower form, to learn whether it is still slower (spec
// P2).
type trials struct {
	running    bool // the newest trial has no result yet
	form       form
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
func (t *trials) tries(f form) bool { return t.running && t.form == f }

// sends reports whether the next block in form f belongs to a trial.
func (t *trials) sends(f form) bool { return t.tries(f) && t.left > 0 }

// endsWith reports whether the running trial is complete once block s is delivered.
func (t *trials) endsWith(s message.Seq) bool { return t.running && t.left <= 0 && s >= t.last }

// onRound counts a round in form f. A form that has long been the faster one is soon tried again when it loses.
func (t *trials) onRound(f, faster form) {
	t.unused[f] = 0
	t.unused[f.other()] = min(t.unused[f.other()]+1, trialPauseMax+1)
	if f == faster {
		t.pause[f] /= 2
	}
}

// trialDue reports whether the slower form has had its pause. If whole blocks are now much faster than the last trial
// expected, that trial was too short or fell into a stall. Pieces also get another trial under a much heavier load.
func (c *Core) trialDue(slower form, backlog int) bool {
	t := &c.trials
	if t.running || t.unused[slower] == 0 {
		return false
	}
	outdated := 2*c.bestWholePerKB() < t.wholePerKB
	heavier := slower == formPieces && backlog/4 > t.backlog
	return t.unused[slower] > t.pause[slower] || outdated || heavier
}

// trialTime is how long the blocks of one trial are expected to take.
func (t *timing) trialTime() clock.Duration { return t.floor / 4 }

func (c *Core) beginTrial(f form, backlog int) {
	t := &c.trials
	t.running = true
	t.form = f
	t.left = c.timing.trialTime()
	t.lastAt = clock.Instant{}
	t.backlog = backlog
	t.wholePerKB = c.bestWholePerKB()
	t.unused[f] = 0
	t.pause[f] = min(trialBackoff*max(t.pause[f], 1), trialPauseMax)
	c.delivery.gauges[f].round = round{}
}

// chargeTrial counts a block of a trial. Idle time counts too, so that a trial also ends soon under a light load.
func (c *Core) chargeTrial(h *message.Header) {
	t := &c.trials
	spent := c.cost(t.form, int(h.PayloadSize))
	if !t.lastAt.IsZero() {
		spent = max(spent, c.now.Sub(t.lastAt))
	} else if t.form == formPieces {
		spent = min(spent, t.left/2) // a single block would not show that the two hops overlap
	}
	t.left -= spent
	t.last = h.Seq
	t.lastAt = c.now
}

// endTrial takes the trial's sample. Whole blocks that have lost by far get the longest pause at once, because their
// trials cost the most.
func (c *Core) endTrial() {
	t := &c.trials
	g := &c.delivery.gauges[t.form]
	g.settled = false
	g.round.busy -= g.round.busy / (flightBlocks + 1) // the time of about one more block has filled the pipeline
	c.endRound(t.form, true)
	t.running = false
	if c.costPerKB(formWhole) >= 3*c.costPerKB(formPieces) {
		t.pause[formWhole] = trialPauseMax
	}
}

// trialWaits reports whether a trial of whole blocks must wait for earlier pieces, which would hide its time.
func (c *Core) trialWaits() bool {
	return c.trials.sends(formWhole) && bytesOf(c.delivery.blocks)[formPieces] > 0
}

package core

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dispersal"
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

// Each trial lengthens the pause before the next one. At the longest, trials take under 2% of the time.
const (
	trialBackoff  = 8
	trialPauseMax = 64
)

// tries reports whether a trial of form f is running.
func (t *trials) tries(f form) bool { return t.running && t.form == f }

// sends reports whether the next block in form f belongs to a trial.
func (t *trials) sends(f form) bool { return t.tries(f) && t.left > 0 }

// onRound counts a round in form f. A form that has long been the faster one is soon tried again when it loses.
func (t *trials) onRound(f, faster form) {
	t.unused[f] = 0
	t.unused[f.other()] = min(t.unused[f.other()]+1, trialPauseMax+1)
	if f == faster {
		t.pause[f] /= 2
	}
}

// dispersalGain returns by what factor dispersal shortens the sending of a block, or 1 if it is not in use (spec P6).
func (c *Core) dispersalGain() int {
	if !c.cfg.NoDispersal && c.hasLevel(message.PieceLevel, c.decided.Seq) {
		if code := dispersal.CodeOf(c.members, c.view); code.Usable() {
			return code.Needed
		}
	}
	return 1
}

// fasterForm returns the form that delivers blocks faster. Pieces must be faster by a fifth, because they also cost a
// message delay, half as much traffic again, and processor time.
func (c *Core) fasterForm() form {
	if 6*c.costPerKB(formPieces) <= 5*c.bestWholePerKB() {
		return formPieces
	}
	return formWhole
}

// bestWholePerKB returns the lowest cost of whole blocks in their last rounds. A link limits all rounds alike, whereas
// the pace of busy processors varies.
func (c *Core) bestWholePerKB() clock.Duration {
	return cmp.Or(slices.Min(c.delivery.gauges[formWhole].samples[:]), c.costPerKB(formWhole))
}

// nextForm returns the form of the next block, given the bytes of the requests that are in no block yet. It begins a
// trial if one is due. A light load is sent whole, because that saves a message delay (spec P2).
func (c *Core) nextForm(waiting int) form {
	if c.trials.left > 0 {
		return c.trials.form
	}
	backlog := waiting + bytesOf(c.delivery.blocks).total()
	light := c.cost(formWhole, backlog) <= 2*c.shortestRoundTrip()+c.timing.floor/64
	if light || c.dispersalGain() == 1 {
		return formWhole
	}
	slower := c.fasterForm().other()
	if c.trialDue(slower, backlog) {
		c.beginTrial(slower, backlog)
		return slower
	}
	return slower.other()
}

// trialDue reports whether the slower form has had its pause. Pieces are tried sooner if their last trial was under a
// much lighter load, or at a time when whole blocks were slow too.
func (c *Core) trialDue(slower form, backlog int) bool {
	t := &c.trials
	if t.running || t.unused[slower] == 0 {
		return false
	}
	outdated := backlog/4 > t.backlog || 2*c.bestWholePerKB() < t.wholePerKB
	return t.unused[slower] > t.pause[slower] || slower == formPieces && outdated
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

// trialWaits reports whether a trial of whole blocks must wait for earlier pieces, which would hide its time.
func (c *Core) trialWaits() bool {
	return c.trials.sends(formWhole) && bytesOf(c.delivery.blocks)[formPieces] > 0
}

// settleForm returns the form of a new block that was planned in form f, now that its size is known (spec P2).
func (c *Core) settleForm(f form, h *message.Header) form {
	size := int(h.PayloadSize)
	if c.trials.sends(f) {
		c.chargeTrial(h)
		// A request cannot be divided, so the trial of a large one might cost the view. Its pieces take two hops.
		if c.cost(f, size) > 2*c.cost(formPieces, size)+c.timing.flightTime()/2 {
			c.trials.left = 0
			f = formPieces
		}
	}
	if f == formPieces && !dispersal.CodeOf(c.members, c.view).Saves(size) {
		return formWhole
	}
	return f
}

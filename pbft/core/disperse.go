package core

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// dispersalGain returns by what factor dispersal shortens the sending of a block, or 1 if it is not in use (spec P2).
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

// bestWholePerKB returns the cost of whole blocks in their better rounds. A link limits all rounds alike, whereas the
// pace of busy processors varies. The very best rounds may only have collected the delayed votes of earlier ones.
func (c *Core) bestWholePerKB() clock.Duration {
	samples := c.delivery.gauges[formWhole].samples
	slices.Sort(samples[:])
	return cmp.Or(samples[len(samples)/4], c.costPerKB(formWhole))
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

// settleForm returns the form of a new block that was planned in form f, now that its size is known (spec P2).
func (c *Core) settleForm(f form, h *message.Header) form {
	size := int(h.PayloadSize)
	if c.trials.sends(f) {
		c.chargeTrial(h)
		// A request cannot be divided, so the trial of a large one might cost the view. Its pieces take two hops.
		if c.cost(f, size) > 2*c.cost(formPieces, size)+c.timing.flightTime() {
			c.trials.left = 0
			f = formPieces
		}
	}
	if f == formPieces && !dispersal.CodeOf(c.members, c.view).Saves(size) {
		return formWhole
	}
	return f
}

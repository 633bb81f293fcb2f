package pulls

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// OnBlocks handles the answer to a pull. Unsolicited answers are dropped (spec D1). advance lets the kernel accept and
// decide what an answer has made possible.
func (c *Puller) OnBlocks(i int, v message.Verified, advance func()) {
	m := blocksOf(v)
	if c.takeInherited(i, v, advance) {
		return
	}
	a := c.pulls.byPeer[i]
	owed := c.prefetch.pullsTo(i)[0].open
	if a.open && m.From == a.want.From {
		c.notePullTime(i, a.sent, m)
		c.noteAnswerTime(i)
	}
	if _, ok := provenEnd(m); ok { // an unproven answer counts as none, so the member times out (spec N9)
		c.noteRangeAnswer(i, m)
		if a.open && m.From == a.want.From {
			c.prefetch.endBackoff(i, a.first)
		}
	}
	if owed && (!a.open || m.From != a.want.From) && c.prefetch.store(m, v, c.complete(), c.Interval) {
		c.prefetch.helped = c.Now
		return
	}
	// A second answer to the previous pull must not close this one, whose own answer would then be dropped.
	outdated := c.pullsFromLog(i) && m.From.Seq < a.want.From.Seq
	if !a.open || len(m.Blocks) == 0 || outdated {
		c.Drop(kernel.DropUnasked)
		return
	}
	c.pulls.byPeer[i] = openPull{}
	c.applyAnswer(&a, v, advance)
}

func blocksOf(v message.Verified) *message.Blocks { return v.Message().(*message.Blocks) }

// applyAnswer passes the answer to pull a to the kernel, and has the next pull follow at once if the answer has helped.
func (c *Puller) applyAnswer(a *openPull, v message.Verified, advance func()) {
	before, led := c.progressMark(), false
	bodies := c.Actions.Pulled(v, func(m *message.Blocks, last message.Point) bool {
		led = c.trackProgress(a, m, last)
		return led && a.kind != needVotes // a single vote may be a faulty member's, and vouches for nothing
	})
	c.Stats.Pulled += uint64(bodies)
	advance()
	if a.kind == needBodies && c.Held() >= c.inFlightAbove() {
		return // the gap is closed
	}
	if led && a.kind != needVotes || c.progressMark() != before {
		c.pulls.continues, c.pulls.last = true, a.kind
	}
}

// trackProgress records how far an answer leads toward the goal of its pull, and reports whether that is progress. The
// answer's links must join its last block to the goal, so a faulty peer cannot mislead this replica.
func (c *Puller) trackProgress(a *openPull, m *message.Blocks, last message.Point) bool {
	w, x := a.want.Want, &c.pulls.kinds[a.kind]
	switch {
	case a.kind == needBodies:
		return false // only bodies are progress, and they move the need itself
	case a.kind == needReported && slices.ContainsFunc(m.Blocks, func(b message.BlockData) bool { return b.Raw == nil }):
		return false // headers are not enough, and no other need pulls bodies off the local chain
	}
	if m.From != a.want.From || last.Seq+message.Seq(len(m.Links)) != w.Seq || message.Fold(last.Chain, m.Links) != w.Chain {
		return false
	}
	if x.goal == w && x.reached.Seq >= last.Seq {
		return false
	}
	x.reached, x.goal, x.tries = last, w, 0
	return true
}

// progressMark returns a sum that changes whenever a pull has advanced this replica.
func (c *Puller) progressMark() uint64 {
	return uint64(c.Low().Seq) + uint64(c.Decided().Seq) + uint64(c.Held()) + uint64(c.Top())
}

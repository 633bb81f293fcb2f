package pacemaker

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A faulty primary can serve its clients just well enough that they do not complain, and complain about all others. It
// would then lead most of the time. So a term lasts only a little longer than those of the others did (spec T13).
//
// The rule looks only at how long views have lasted, because a complaint need not reach every replica. Each term that it
// ends is longer than the last, so the terms return to their full length once nobody complains.

// noteTurn records how long the turn of the target view's primary has lasted, if a false complaint may have ended it. None
// can do that within three timeouts. A faulty member's own failure must not help to shorten the terms of others.
func (c *Pacemaker) noteTurn() {
	lasted := c.Now.Sub(c.short.began)
	if !c.queue.entered || lasted < (termTimeouts-1)*c.Floor || lasted >= c.termConfigured || c.sawPrimaryFail() {
		lasted = 0
	}
	c.earlier.turns[c.Primary(c.Target())] = lasted
}

// forgetSkippedTurns is called when the target view has risen from left.
func (c *Pacemaker) forgetSkippedTurns(left message.View) {
	for k := range min(c.Target()-left-1, message.View(c.N)) {
		c.earlier.turns[c.Primary(left+1+k)] = 0
	}
}

// fairLength returns how long a term may last if the last turns of a quorum of other members have ended early. Otherwise
// it returns the configured term.
func (c *Pacemaker) fairLength() clock.Duration {
	turns := c.earlier.turns
	early := func(i int) bool { return turns[i] > 0 && i != c.Primary(c.timing.target) }
	longest, ok := kernel.Quantile(c.Quorums, c.Quorums.Quorum(), early, func(i int) clock.Duration { return turns[i] }, cmp.Compare)
	if !ok {
		return c.termConfigured
	}
	return longest + graceTimeouts*c.peers.UnloadedTimeout()
}

// followShortTerms acts like a complaint if the others had short terms. An idle cluster keeps its primary.
func (c *Pacemaker) followShortTerms() {
	s := &c.short
	if s.complained.IsZero() && c.timing.owed != OwedNothing && c.heedsComplaints() && c.fairLength() < c.termConfigured {
		s.complained = c.Now
		s.follows = true
	}
}

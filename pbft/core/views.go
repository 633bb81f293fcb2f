package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Avoid replaces the operator's list of the members that should not lead (spec V10). The core keeps the slice.
func (c *Core) Avoid(listed []message.ReplicaID) { c.pacemaker.Avoid(listed) }

// Avoided returns the voters that this replica avoids, in the order of their ids.
func (c *Core) Avoided() (ids []message.ReplicaID) { return c.pacemaker.Avoided() }

// Retire tells the core that its process is about to stop. From now on it proposes nothing, and resigns whenever it is
// the primary (spec V8). The driver goes on as usual until Retired reports true or its own time limit has passed, and
// then calls Stop.
func (c *Core) Retire(now clock.Instant) {
	c.env.AdvanceClock(now)
	c.pacemaker.Retire()
}

// Retired reports whether a process that has called Retire has nothing left to wait for. That is so once it has entered
// the view of another primary, the requests that it held then are decided, and a quorum of the others has got as far.
// It is also so if it had nothing to hand over, or if the others cannot go on without it (spec V8).
func (c *Core) Retired() bool { return c.pacemaker.Retired() }

// InvalidPieces reports that the primary of a view has dispersed a block wrongly. Pieces are not signed, so they are no
// evidence for others. The replica suspects that primary for the rest of its view (spec P3).
func (c *Core) InvalidPieces(now clock.Instant, e message.Epoch, v message.View) {
	if c.env.Participates() && e == c.env.Epoch && v == c.env.Target() {
		c.pacemaker.InvalidPieces(now)
	}
}

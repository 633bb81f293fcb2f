package core

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// assumedPerKB is the time per KB of a link that is not measured yet: 100 Mbit/s.
const assumedPerKB = 82 * clock.Microsecond

// disperses reports whether the block that this primary has just proposed is sent in pieces (spec P2).
func (c *Core) disperses(h *message.Header) bool {
	return !c.cfg.NoDispersal && c.crowded() && c.hasLevel(message.PieceLevel, c.decided.Seq) &&
		dispersal.CodeOf(c.members, c.view).Saves(int(h.PayloadSize))
}

// crowded reports whether sending the undecided blocks whole takes longer than two round trips.
func (c *Core) crowded() bool {
	_, bytes := c.undecided()
	perKB := cmp.Or(c.timing.link.perKB, assumedPerKB*clock.Duration(c.n-1))
	// Q would not do: if the load begins before it has settled, the queues of whole blocks keep it high.
	return perKB*clock.Duration(bytes)/1024 > 2*c.shortestRoundTrip()+c.timing.floor/64
}

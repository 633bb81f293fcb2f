package core

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// assumedPerKB is the time per KB of a link that is not measured yet: 100 Mbit/s.
const assumedPerKB = 82 * clock.Microsecond

// dispersalGain returns by what factor dispersal shortens the sending of a block, or 1 if it is not in use (spec P6).
func (c *Core) dispersalGain() int {
	if !c.cfg.NoDispersal && c.hasLevel(message.PieceLevel, c.decided.Seq) {
		if code := dispersal.CodeOf(c.members, c.view); code.Usable() {
			return code.Needed
		}
	}
	return 1
}

// wholeTime returns how long it is thought to take to send so many bytes to each other member.
func (c *Core) wholeTime(bytes int) clock.Duration {
	return cmp.Or(c.timing.link.onePerKB, assumedPerKB) * clock.Duration(bytes) / 1024 * clock.Duration(c.n-1)
}

// disperses reports whether the block that this primary has just proposed is sent in pieces. That costs a message delay
// and half as much traffic again, so sending all pending requests whole must take longer than two round trips (spec
// P2).
func (c *Core) disperses(h *message.Header) bool {
	// Busy processors make links look narrow, and dispersal would only add to their work. They also delay pings. The
	// allowance for that is bounded, because the queues of a narrow link do the same.
	t, trip := &c.timing, c.shortestRoundTrip()
	queueing := min(4*max(t.quorumRTT-trip, 0), t.floor/4)
	return c.wholeTime(c.pool.bytes) > 2*trip+max(queueing, t.floor/64) && c.dispersalGain() > 1 &&
		dispersal.CodeOf(c.members, c.view).Saves(int(h.PayloadSize))
}

package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pullSample is how long a peer's last large answer to a pull took, beyond the round trip.
type pullSample struct {
	took clock.Duration
	at   clock.Instant
}

const pullSampleLifetime = 10 * clock.Second

// notePullTime records that member i has answered a pull that was sent at the given time.
func (c *Core) notePullTime(i int, sent clock.Instant, m *message.Blocks) {
	if p := &c.peers[i]; sizeOf(m) >= probeBytes {
		p.pulled = pullSample{max(c.now.Sub(sent)-p.least, 0), c.now}
		c.updateGrace()
	}
}

// updateGrace lengthens the timeouts of pulls if a weak quorum is slow to answer. Full links are then the cause, and
// asking others would only fill them further (spec N9).
func (c *Core) updateGrace() {
	recent := func(i int) bool { return c.now.Sub(c.peers[i].pulled.at) <= pullSampleLifetime }
	took, _ := quantile(c, c.sys.Weak(), recent, func(i int) clock.Duration { return c.peers[i].pulled.took }, descending)
	c.prefetch.grace = min(rateSlack*took, c.timing.cap)
}

// pullInterval returns how long the data above block s may be in flight before it is pulled, or pulled again. Unless
// the others have decided without this replica, that leaves time to pull before the view ends (spec N9).
func (c *Core) pullInterval(s message.Seq) clock.Duration {
	t, wait := &c.timing, c.prefetch.grace
	if n := c.ownBlock(s + 1); n != nil && n.payload == nil && n.header.PayloadSize >= probeBytesMin {
		wait = max(wait, rateSlack*c.wholeTime(int(n.header.PayloadSize)))
	}
	if most := t.timeout() / 2; wait > most {
		if wait = most; s < c.knownDecided() {
			wait = max(most, c.prefetch.grace)
		}
	}
	return t.repeatInterval() + wait
}

package patience

import "github.com/twothirds-bft/twothirds/clock"

// Position is how far a replica has come, in blocks.
type Position struct {
	Decided  uint64 // by this replica or a weak quorum
	Finished uint64 // executed here, and followed by room in the window
	Isolated bool   // no quorum answers its pings, so it may be behind without knowing
}

// ownClock is a clock that stops while the replica lags, or its process is paused.
type ownClock struct {
	read    clock.Instant  // the last call of advance
	lost    clock.Duration // how far it is behind the true time
	awaited uint64         // the block that the replica must finish
	stopsAt clock.Instant  // if it has not finished it by then
}

// advance returns the time that has passed on this clock since the last call.
func (c *ownClock) advance(now clock.Instant, p Position, timeout clock.Duration) clock.Duration {
	passed := now.Sub(c.read)
	counted := max(min(passed, c.stopsAt.Sub(c.read)), 0)
	c.read = now
	c.lost += passed - counted
	if p.Finished >= c.awaited {
		c.awaited = p.Decided
		c.stopsAt = now.Add(timeout / 2) // a replica that is not paused has a turn by then, because it pings
	}
	if p.Isolated {
		c.stopsAt = now
	}
	return counted
}

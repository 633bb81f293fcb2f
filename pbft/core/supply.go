package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Supply says which bodies a replica waits for. If they are late, the driver may throttle its clients (spec D5).
type Supply struct {
	Received message.Seq    // the replica has all bodies up to this seq
	Expected message.Seq    // the highest seq in its window that it knows to be proposed or decided
	Patience clock.Duration // how long after its header a body may arrive on a free link
	Heard    clock.Instant  // when the primary was last heard from
	Idle     bool           // it has no obligation, and is in no view change
	Primary  bool           // the replica is itself the primary of the entered view
}

// Supply returns the current state of the supply of bodies.
func (c *Core) Supply() Supply {
	missing, _ := c.firstMissingBody()
	primary := c.primary(c.view)
	return Supply{
		Received: missing - 1,
		Expected: min(max(c.top, c.weakDecided()), c.high()),
		Patience: c.timing.floor/8 + c.peers[primary].least,
		Heard:    c.peers[primary].heard,
		Idle:     c.timing.owed == owedNothing && !c.changingView(),
		Primary:  primary == c.self,
	}
}

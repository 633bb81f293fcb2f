package core

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// avoidance holds the members that this replica does not want as its primary (spec V10).
type avoidance struct {
	listed    []message.ReplicaID // by the operator
	convicted []message.ReplicaID // by evidence of this epoch or an earlier one
	waived    bool                // so many views have failed or were brief that the primary of the target view gets its turn anyway
	brief     int                 // how many of the last views in a row were brief, up to the number of members
	leftAt    clock.Instant       // when this replica last left a view
}

// Avoid replaces the operator's list of the members that should not lead (spec V10). The core keeps the slice.
func (c *Core) Avoid(listed []message.ReplicaID) { c.avoidance.listed = listed }

// Avoided returns the voters that this replica avoids, in the order of their ids.
func (c *Core) Avoided() (ids []message.ReplicaID) {
	for i := range c.n {
		if id := c.members.At(i).ID; c.sys.Power(i) > 0 && c.avoids(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (c *Core) avoids(id message.ReplicaID) bool {
	a := &c.avoidance
	return slices.Contains(a.listed, id) || id != c.cfg.Self && slices.Contains(a.convicted, id)
}

func (a *avoidance) convict(id message.ReplicaID) {
	if !slices.Contains(a.convicted, id) {
		a.convicted = append(a.convicted, id)
	}
}

// countBriefView notes whether the view that this replica leaves was brief. The lack of a success does not show that,
// because no view succeeds at a replica that is far behind.
func (c *Core) countBriefView() {
	a := &c.avoidance
	a.brief = min(a.brief+1, c.n)
	if c.timing.succeeded || c.now.Sub(a.leftAt) >= c.timing.floor {
		a.brief = 0
	}
	a.leftAt = c.now
}

// avoidsPrimary reports whether the primary of the target view, which may be this replica, should lose its turn. A sole
// voter has no successor.
func (c *Core) avoidsPrimary() bool {
	id := c.members.Primary(c.target)
	return !c.avoidance.waived && c.avoids(id) && id != c.members.Primary(c.target+1)
}

// suspectsAvoided reports whether this replica suspects the primary because it avoids it. Like V6's timer, that waits
// for a quorum of VIEW-CHANGEs, so that an isolated replica cannot run ahead.
func (c *Core) suspectsAvoided() bool {
	if !c.avoidsPrimary() || c.primary(c.target) == c.self || c.isLearner() {
		return false
	}
	return !c.changingView() || c.changePower() >= c.sys.Quorum()
}

// skipAvoidedPrimary sends the first SUSPECT for the view of an avoided primary. S3 repeats it.
func (c *Core) skipAvoidedPrimary() {
	last := c.changes.ownSuspect
	if c.suspectsAvoided() && (last == nil || last.View < c.target) {
		c.suspect()
	}
}

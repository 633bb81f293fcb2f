package pacemaker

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

// Avoid replaces the operator's list of the members that should not lead (spec V10).
func (c *Pacemaker) Avoid(listed []message.ReplicaID) { c.avoidance.listed = listed }

// Avoided returns the voters that this replica avoids, in the order of their ids.
func (c *Pacemaker) Avoided() (ids []message.ReplicaID) {
	for i := range c.N {
		if id := c.Members.At(i).ID; c.Quorums.Power(i) > 0 && c.avoids(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (c *Pacemaker) avoids(id message.ReplicaID) bool {
	a := &c.avoidance
	return slices.Contains(a.listed, id) || id != c.ID && slices.Contains(a.convicted, id)
}

// Convict avoids a member against which there is evidence.
func (c *Pacemaker) Convict(id message.ReplicaID) {
	a := &c.avoidance
	if !slices.Contains(a.convicted, id) {
		a.convicted = append(a.convicted, id)
	}
}

// countBriefView notes whether the view that this replica leaves was brief. The lack of a success does not show that,
// because no view succeeds at a replica that is far behind.
func (c *Pacemaker) countBriefView() {
	a := &c.avoidance
	a.brief = min(a.brief+1, c.N)
	if c.timing.succeeded || c.Now.Sub(a.leftAt) >= c.Floor {
		a.brief = 0
	}
	a.leftAt = c.Now
}

// avoidsPrimary reports whether the primary of the target view, which may be this replica, should lose its turn. A sole
// voter has no successor.
func (c *Pacemaker) avoidsPrimary() bool {
	id := c.Members.Primary(c.Target())
	return !c.avoidance.waived && c.avoids(id) && id != c.Members.Primary(c.Target()+1)
}

// suspectsAvoided reports whether this replica suspects the primary because it avoids it. Like V6's timer, that waits
// for a quorum of VIEW-CHANGEs, so that an isolated replica cannot run ahead.
func (c *Pacemaker) suspectsAvoided() bool {
	if !c.avoidsPrimary() || c.Primary(c.Target()) == c.Self || c.Learner() {
		return false
	}
	return !c.ChangingView() || c.ChangePower() >= c.Quorums.Quorum()
}

// skipAvoidedPrimary sends the first SUSPECT for the view of an avoided primary. S3 repeats it.
func (c *Pacemaker) skipAvoidedPrimary() {
	last := c.ownSuspect
	if c.suspectsAvoided() && (last == nil || last.View < c.Target()) {
		c.suspect()
	}
}

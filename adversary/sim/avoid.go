package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the members that replicas avoid as their primary, and checks that they do (V10).

// Avoid puts a replica on the lists of members that should not lead. A list may have more power than f, as it may after
// a change of members.
type Avoid struct {
	Replica int   `toml:"replica"`
	By      []int `toml:"by"` // the replicas that list it, which may include itself
}

func (c *checks) avoids() {
	for i, a := range c.s.Avoid {
		c.key = fmt.Sprintf("avoid[%d]", i)
		c.replicas("replica", []int{a.Replica})
		c.replicas("by", a.By)
	}
}

// avoid has some replicas list the same one, or each replica list one of its own choice.
func (g *gen) avoid() {
	if g.draw("agreed", 2) == 0 {
		if by := g.replicas(75); len(by) > 0 {
			g.s.Avoid = []Avoid{{Replica: g.replica(), By: by}}
			return
		}
	}
	for r := range g.s.Replicas {
		g.s.Avoid = append(g.s.Avoid, Avoid{Replica: g.replica(), By: []int{r}})
	}
}

// listedBy returns the list of a replica.
func (s *Scenario) listedBy(id message.ReplicaID) (listed []message.ReplicaID) {
	for _, a := range s.Avoid {
		if slices.Contains(a.By, int(id)) {
			listed = append(listed, message.ReplicaID(a.Replica))
		}
	}
	return listed
}

// lists reports whether any replica lists the given one.
func (s *Scenario) lists(id message.ReplicaID) bool {
	return slices.ContainsFunc(s.Avoid, func(a Avoid) bool { return a.Replica == int(id) })
}

// mayAvoid reports whether the replica lists a member, or has ever held evidence against it. A crash may have lost that.
func (h *host) mayAvoid(id message.ReplicaID) bool {
	_, convicted := h.convicted[id]
	return convicted || slices.Contains(h.listed, id)
}

// mustAvoid reports whether the replica lists a member, or has logged evidence against it since it started.
func (h *host) mustAvoid(id message.ReplicaID) bool {
	life, convicted := h.convicted[id]
	return convicted && life == h.life || slices.Contains(h.listed, id)
}

// noteConvicted records the evidence of an output.
func (h *host) noteConvicted(list []*message.Evidence) {
	for _, e := range list {
		if h.convicted == nil {
			h.convicted = make(map[message.ReplicaID]int)
		}
		h.convicted[e.Culprit] = h.life
	}
}

// checkAvoided returns a violation if the replica does not suspect an avoided primary of its entered view, or "". Only a
// weak quorum of failed primaries excuses that.
func (x *received) checkAvoided(h *host) string {
	view := x.state.View
	primary := x.epoch.primary(view)
	if primary == h.id || !h.mustAvoid(primary) || x.backoff.weakFailed {
		return ""
	}
	if x.target(h) != view || !x.epoch.votes(h.id) || h.core.Newcomer() || h.core.Progress().Suspected {
		return ""
	}
	return fmt.Sprintf("does not suspect replica %d in view %d, although it is listed or convicted (V10)", primary, view)
}

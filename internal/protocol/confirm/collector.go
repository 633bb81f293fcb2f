package confirm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Collector keeps each member's latest answer to one step. It is not safe for concurrent use.
type Collector struct {
	step          message.Digest
	current, next *message.Members
	keys          message.Verifier
	answers       []*message.Confirmation // by current member; nil if there is none
}

// NewCollector returns a collector for the step with a digest, which leads from the current members to the next ones.
func NewCollector(step message.Digest, current, next *message.Members, keys message.Verifier) *Collector {
	return &Collector{step: step, current: current, next: next, keys: keys, answers: make([]*message.Confirmation, current.Len())}
}

// Add takes an answer from the link of the peer with a key. It ignores one that is invalid or about another step.
func (c *Collector) Add(from message.PublicKey, m *message.Confirmation) {
	i := c.current.IndexOfKey(from)
	if i < 0 || m.Step != c.step {
		return
	}
	if m.Obstacle != 0 || m.Signer == c.current.At(i).ID && len(m.Sig) == message.SignatureSize && c.keys.Verify(from, m.AppendSigned(nil), m.Sig) {
		c.answers[i] = m
	}
}

// Void reports whether f+1 voters, and so a correct one, say that the step can never take effect (spec G15).
func (c *Collector) Void() bool {
	power := uint64(0)
	for i, m := range c.answers {
		if m != nil && m.Obstacle == message.ObstacleVoid {
			power += c.current.At(i).Power
		}
	}
	return power >= c.current.Quorums().Weak()
}

// Best returns the sufficient confirmations that last longest, sorted by signer, or nil if there are too few. A faulty
// member therefore cannot shorten the life of a submission that does not need it.
func (c *Collector) Best() []message.Confirmation {
	var all []message.Confirmation
	for _, m := range c.answers {
		if m != nil && m.Obstacle == 0 && m.Last > message.Seq(c.next.Epoch()) && c.next.Votes(m.Signer) {
			all = append(all, *m)
		}
	}
	slices.SortStableFunc(all, func(a, b message.Confirmation) int { return cmp.Compare(b.Last, a.Last) })
	generation := make(map[message.ReplicaID]uint64)
	for i, m := range all {
		generation[m.Signer] = m.Again
		gainers, missing := c.current.Unconfirmed(c.next, func(id message.ReplicaID) bool { g, ok := generation[id]; return ok && g == m.Again })
		if gainers == nil && missing == 0 {
			list := slices.DeleteFunc(all[:i+1], func(o message.Confirmation) bool { return o.Again != m.Again })
			slices.SortFunc(list, func(a, b message.Confirmation) int { return cmp.Compare(a.Signer, b.Signer) })
			return list
		}
	}
	return nil
}

var obstacles = map[message.Obstacle]string{
	message.ObstacleVoid:     "says that another change has cancelled the plan",
	message.ObstacleBehind:   "has not caught up",
	message.ObstacleLevel:    "has not reached feature level 2",
	message.ObstacleLearner:  "is a learner, which never votes again: replace it",
	message.ObstacleIsolated: "does not hear from a quorum: check its links to the other members",
	message.ObstacleFixed:    "has a transport without SetMembers",
	message.ObstacleSigner:   "cannot reach its signer",
}

// Lacking explains why Best returns nil.
func (c *Collector) Lacking() string {
	var reasons []string
	for i, m := range c.answers {
		switch id := c.current.At(i).ID; {
		case !c.next.Votes(id):
		case m == nil:
			reasons = append(reasons, fmt.Sprintf("replica %d does not answer", id))
		case m.Obstacle != 0:
			reasons = append(reasons, fmt.Sprintf("replica %d %s", id, cmp.Or(obstacles[m.Obstacle], "refuses")))
		case slices.ContainsFunc(c.answers, func(o *message.Confirmation) bool { return o != nil && o.Obstacle == 0 && o.Again != m.Again }):
			reasons = append(reasons, fmt.Sprintf("replica %d has recovery generation %d", id, m.Again))
		}
	}
	return strings.Join(append([]string{"the step needs confirmations from all members that gain power, and from a quorum of the next ones"}, reasons...), "; ")
}

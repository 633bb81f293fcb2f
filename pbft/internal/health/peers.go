package health

import (
	"cmp"
	"fmt"
	"maps"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// peers holds what the other members have reported. It outlasts an epoch, so that a change of members does not look
// like a loss of contact.
type peers struct {
	byID map[message.ReplicaID]peer

	contactEnds clock.Instant // when the answers so far no longer make a quorum
	front       position      // what f+1 peers have reached, and therefore a correct one
}

type peer struct {
	status   message.Status
	answered clock.Instant // when it last answered a ping, or zero; learners never answer
}

// position says how far a replica has got.
type position struct {
	view            message.View
	decided, stable message.Seq
}

func (p *peers) hear(now clock.Instant, from message.ReplicaID, s *message.Status) {
	if p.byID == nil {
		p.byID = make(map[message.ReplicaID]peer)
	}
	x := p.byID[from]
	x.status = *s
	if s.Echo != 0 {
		x.answered = now
	}
	p.byID[from] = x
}

// summarize computes contactEnds and front.
func (p *peers) summarize(now clock.Instant, m *Monitor) {
	members, q := m.members, m.members.Quorums()
	maps.DeleteFunc(p.byID, func(id message.ReplicaID, _ peer) bool { return members.Index(id) < 0 })
	p.contactEnds = now.Add(reached(members, q.Quorum(), func(id message.ReplicaID) clock.Duration { return p.contactLeft(now, id, m) }))
	p.front = position{
		decided: reached(members, q.Weak(), func(id message.ReplicaID) message.Seq { return p.byID[id].status.Decided }),
		stable:  reached(members, q.Weak(), func(id message.ReplicaID) message.Seq { return p.byID[id].status.Stable }),
		view: reached(members, q.Weak(), func(id message.ReplicaID) message.View {
			if s := p.byID[id].status; s.Epoch == members.Epoch() {
				return s.Entered
			}
			return 0
		}),
	}
}

// forever is longer than any process runs.
const forever clock.Duration = 1 << 60

// contactLeft returns for how much longer a member counts towards a quorum, or 0 if it does not count.
func (p *peers) contactLeft(now clock.Instant, id message.ReplicaID, m *Monitor) clock.Duration {
	if id == m.self && !m.learner {
		return forever
	}
	if at := p.byID[id].answered; !at.IsZero() {
		return max(m.limit(silentAfter)-now.Sub(at), 0)
	}
	return 0
}

// reached returns the highest value that members with the needed voting power have reached.
func reached[T cmp.Ordered](members *message.Members, needed uint64, value func(message.ReplicaID) T) T {
	values, order := make([]T, members.Len()), make([]int, members.Len())
	for i := range values {
		values[i], order[i] = value(members.At(i).ID), i
	}
	n := members.Quorums().Reach(needed, order, func(a, b int) int { return cmp.Compare(values[b], values[a]) })
	return values[order[n-1]]
}

// check returns an error unless a quorum answers. Right after a start it waits for all voters, because the next replica
// of a rolling restart may be one of those that have answered first.
func (p *peers) check(now clock.Instant, m *Monitor) error {
	var power uint64
	var silent []message.ReplicaID
	for _, member := range m.members.List() {
		if p.contactLeft(now, member.ID, m) > 0 {
			power += member.Power
		} else if member.Power > 0 && member.ID != m.self {
			silent = append(silent, member.ID)
		}
	}
	switch needed, limit := m.members.Quorums().Quorum(), m.limit(silentAfter); {
	case power < needed:
		return fmt.Errorf("replicas %v have not answered in the last %v; the others have voting power %d, and %d is needed", silent, limit, power, needed)
	case len(silent) > 0 && now.Sub(m.started) < limit:
		return fmt.Errorf("this replica has just started, and waits up to %v for replicas %v to answer", limit, silent)
	}
	return nil
}

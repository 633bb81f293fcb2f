package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
	"github.com/twothirds-bft/twothirds/transport"
)

// judge holds the observations, and what a weak quorum of them supports. A weak quorum includes a correct replica, so
// faulty ones cannot make any of that up (spec S4).
type judge struct {
	*Overview

	cluster *setup.Cluster
	quorums *quorum.System
	seen    []Observation // by member

	reached message.Seq // the block that was executed in the earlier round
}

// Judge describes a cluster by the observations of its current members. It is a pure function.
func Judge(cluster *setup.Cluster, seen map[transport.Peer]*Observation) *Overview {
	members := cluster.Epochs.Members()
	j := &judge{cluster: cluster, quorums: members.Quorums()}
	j.Overview = &Overview{Cluster: cluster.Epochs.Cluster().Hex(), Epoch: members.Epoch(), Power: j.quorums.Total(), Quorum: j.quorums.Quorum()}
	for _, m := range members.List() {
		o := *cmp.Or(seen[m.Key], new(Observation))
		if j.foreign(&o) {
			o.Health, o.Earlier = nil, nil
		}
		j.seen = append(j.seen, o)
		j.Members = append(j.Members, describe(m, cluster.AddressOf(m.Key), &o))
	}
	j.Executed = j.highestBlock(func(o *Observation) *message.Health { return o.Health })
	j.reached = j.highestBlock(func(o *Observation) *message.Health { return o.Earlier })
	j.findView()
	for i := range j.Members {
		j.Members[i].State, j.Members[i].Reason = j.state(i)
	}
	j.compareGenerations()
	j.findMargin()
	j.conclude()
	j.noteLostVotes()
	j.noteMute()
	j.findSlow()
	j.findAvoided()
	j.noteCompilers()
	j.Notes = append(j.Notes, cluster.OverrideNotes()...)
	return j.Overview
}

// power returns the voting power of the members, given by index, that satisfy a condition.
func (j *judge) power(holds func(i int) bool) (sum uint64) {
	for i := range j.seen {
		if holds(i) {
			sum += j.quorums.Power(i)
		}
	}
	return sum
}

// saying returns the voting power of the members whose last answer satisfies a condition.
func (j *judge) saying(holds func(*message.Health) bool) uint64 {
	return j.power(func(i int) bool { return j.seen[i].Health != nil && holds(j.seen[i].Health) })
}

// highestBlock returns the highest block that a weak quorum has executed in a round, or 0.
func (j *judge) highestBlock(round func(*Observation) *message.Health) (highest message.Seq) {
	executed := func(i int) message.Seq { return cmp.Or(round(&j.seen[i]), new(message.Health)).Executed }
	for k := range j.seen {
		if j.power(func(i int) bool { return executed(i) >= executed(k) }) >= j.quorums.Weak() {
			highest = max(highest, executed(k))
		}
	}
	return highest
}

// findView finds the view that has the most power, if that is a weak quorum. The primary follows from the view.
func (j *judge) findView() {
	most := j.quorums.Weak() - 1
	for _, o := range j.seen {
		if o.Health == nil {
			continue
		}
		view := o.Health.View
		if power := j.saying(func(h *message.Health) bool { return h.Epoch == j.Epoch && h.View == view && h.Target == view }); power > most {
			most, j.View, j.Primary = power, &view, new(j.cluster.Epochs.Members().Primary(view))
		}
	}
}

// works reports whether a member counts towards a quorum. Such a member has answered in the last round.
func (j *judge) works(i int) bool {
	state := j.Members[i].State
	return state == stateHealthy || state == stateDegraded
}

// findMargin counts the members that work. This client may reach members that cannot reach each other, so the margin is
// lower if a weak quorum says so.
func (j *judge) findMargin() {
	needed := int64(j.Quorum)
	counted := int64(j.power(j.works)) - needed
	j.Margin = counted
	if counted < 0 { // isolated members are not missing: they wait for the others
		j.Margin = min(-1, counted+int64(j.power(func(i int) bool { return j.Members[i].State == stateIsolated })))
		return
	}
	hears := func(i int, most int64) bool {
		return j.works(i) && j.seen[i].Health.Margin <= most
	}
	for _, o := range j.seen {
		if h := o.Health; h != nil && j.power(func(i int) bool { return hears(i, h.Margin) }) >= j.quorums.Weak() {
			j.Margin = min(j.Margin, h.Margin)
		}
	}
	var deprived []string
	for i := range j.Members {
		m := &j.Members[i]
		if m.State == stateHealthy && hears(i, j.Margin-1) {
			m.State, m.Reason = stateDegraded, fmt.Sprintf("it hears from voting power %d only", needed+j.seen[i].Health.Margin)
		}
		if hears(i, counted-1) {
			deprived = append(deprived, fmt.Sprint(m.Replica))
		}
	}
	if j.Margin < counted {
		j.notef("Voting power %d answers here, but the following replicas hear from less: %s. Check their links.", needed+counted, strings.Join(deprived, ", "))
	}
	j.Survives = j.survives()
}

// survives returns how many working members may fail if those with the most power fail first.
func (j *judge) survives() (count int) {
	var powers []int64
	for i := range j.Members {
		if j.works(i) {
			powers = append(powers, int64(j.quorums.Power(i)))
		}
	}
	slices.Sort(powers)
	left := j.Margin
	for _, power := range slices.Backward(powers) {
		left -= power
		if left < 0 {
			break
		}
		count++
	}
	return count
}

// conclude sets the verdict.
func (j *judge) conclude() {
	some := func(holds func(State) bool) bool {
		return slices.ContainsFunc(j.Members, func(m Member) bool { return holds(m.State) })
	}
	blamed := j.noteBlame()
	refusing := j.power(func(i int) bool { return j.Members[i].State == stateRefused })
	switch {
	case j.Margin < 0 && refusing > 0 && j.power(j.works)+refusing >= j.Quorum:
		j.Verdict = Unknown
	case j.Margin < 0:
		j.Verdict = NoQuorum
	case blamed, j.Margin < int64(j.Power-j.Quorum) || j.View == nil || some(func(s State) bool { return s != stateHealthy }):
		j.Verdict = Degraded
	default:
		j.Verdict = Healthy
	}
	if j.Verdict == NoQuorum && !some(func(s State) bool { return s != stateUnreachable }) {
		j.notef("No member is reachable from here. If the members have changed, pass the address of a current one with --via. " +
			"If their addresses have changed, override them in addresses.toml.")
	}
}

func (j *judge) notef(format string, args ...any) {
	j.Notes = append(j.Notes, fmt.Sprintf(format, args...))
}

package overview

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// witness is a member that finds another one slow as the primary. Its waits are in milliseconds.
type witness struct {
	replica     message.ReplicaID
	power       uint64
	wait, usual uint32
}

// findSlow names the members that a weak quorum finds slow as the primary (spec S7). It does not change the verdict.
func (j *judge) findSlow() {
	for k, m := range j.Members {
		witnesses := j.witnessesAgainst(m.Replica)
		longest, confirmed := j.completingWeak(witnesses, func(a, b witness) int { return cmp.Compare(b.wait, a.wait) })
		if !confirmed {
			continue
		}
		shortest, _ := j.completingWeak(witnesses, func(a, b witness) int { return cmp.Compare(a.usual, b.usual) })
		s := Slow{Replica: m.Replica, WaitMillis: longest.wait, UsualMillis: shortest.usual, Advice: j.adviceOnSlow(k)}
		for _, w := range witnesses {
			s.By = append(s.By, w.replica)
		}
		j.Slow = append(j.Slow, s)
		j.notef("Replica %d is slow as the primary: the replicas %v saw requests wait %v in several of its turns, and %v under other members. "+
			"It may be faulty, or only distant, starved by its predecessor, or the target of a flood. %s",
			s.Replica, s.By, time.Duration(s.WaitMillis)*time.Millisecond, time.Duration(s.UsualMillis)*time.Millisecond, s.Advice)
	}
}

func (j *judge) witnessesAgainst(id message.ReplicaID) (list []witness) {
	for i, o := range j.seen {
		if o.Health == nil || o.Health.Epoch != j.Epoch {
			continue
		}
		if wait, slow := o.Health.Waits.Under(id); slow {
			list = append(list, witness{replica: j.Members[i].Replica, power: j.Members[i].Power, wait: wait, usual: o.Health.Waits.UsualMillis})
		}
	}
	return list
}

// completingWeak returns the witness that completes a weak quorum if they are counted in the given order. It or an
// earlier one is correct, so faulty ones cannot exaggerate a figure.
func (j *judge) completingWeak(list []witness, order func(a, b witness) int) (last witness, complete bool) {
	var power uint64
	for _, w := range slices.SortedFunc(slices.Values(list), order) {
		power += w.power
		if power >= j.quorums.Weak() {
			return w, true
		}
	}
	return witness{}, false
}

// isSlow reports whether a weak quorum finds the member with index k slow.
func (j *judge) isSlow(k int) bool {
	var power uint64
	for _, w := range j.witnessesAgainst(j.Members[k].Replica) {
		power += w.power
	}
	return power >= j.quorums.Weak()
}

// adviceOnSlow returns the next step for the member with index k. Replicas refuse a list with more power than f (spec V10).
func (j *judge) adviceOnSlow(k int) string {
	m := &j.Members[k]
	if m.Power > j.quorums.F() {
		return fmt.Sprintf("It cannot be avoided, because its voting power exceeds f = %d. Repair it, or lower its power.", j.quorums.F())
	}
	if j.avoidedByOthers(k) {
		return "It is already avoided. This note ends once it has not led for three rounds under load."
	}
	var others []message.ReplicaID
	power := m.Power
	for i, other := range j.Members {
		if i != k && other.Power <= j.quorums.F() && (j.avoidedByOthers(i) || j.isSlow(i)) {
			others = append(others, other.Replica)
			power += other.Power
		}
	}
	if power > j.quorums.F() {
		return fmt.Sprintf("It cannot be avoided together with the replicas %v, which are avoided or slow, because the list 'avoid' in node.toml "+
			"is limited to voting power f = %d. To choose among them, see docs/status.md.", others, j.quorums.F())
	}
	return fmt.Sprintf("To keep it from leading, add %d to the list 'avoid' in the node.toml of every member, and send each replica SIGHUP.", m.Replica)
}

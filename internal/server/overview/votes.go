package overview

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// compareGenerations stops counting the members whose checkpoints do not count. Only checkpoints of one recovery
// generation form a certificate, and without one the cluster stalls within two intervals (spec C6). So the generation with
// the most working power counts, and a faulty member can add only its own power to any of them (spec S4).
func (j *judge) compareGenerations() {
	var counted, most, confirmed uint64
	for _, o := range j.seen {
		same := func(i int) bool { return j.seen[i].Health != nil && j.seen[i].Again == o.Again }
		working := j.power(func(i int) bool { return same(i) && j.works(i) })
		if working > most || working == most && o.Again > counted {
			counted, most = o.Again, working
		}
		if j.power(same) >= j.quorums.Weak() {
			confirmed = max(confirmed, o.Again)
		}
	}
	for i, o := range j.seen {
		if !j.works(i) {
			continue
		}
		m := &j.Members[i]
		if o.Again != counted && most > 0 {
			m.State, m.Reason = stateNotVoting, fmt.Sprintf("it has again = %d, and its checkpoints do not count while others have again = %d", o.Again, counted)
		}
	}
	j.noteGenerations(confirmed)
}

// noteGenerations says how the members come to one generation. confirmed is the highest in which a weak quorum is. No other
// is recommended, because an increase cannot be undone and lets past results change.
func (j *judge) noteGenerations(confirmed uint64) {
	behind := j.replicas(func(i int) bool { return j.seen[i].Health != nil && j.seen[i].Again < confirmed })
	if behind != nil {
		j.notef("The replicas %v are in an earlier recovery generation. Set again = %d in their node.toml, and restart them with the others' program.", behind, confirmed)
	}
	ahead := j.replicas(func(i int) bool { return j.seen[i].Health != nil && j.seen[i].Again > confirmed })
	if ahead != nil && j.saying(func(*message.Health) bool { return true }) >= j.Quorum {
		j.notef("The replicas %v claim a recovery generation that too few members confirm. If all have agreed to increase again, go on with the others. "+
			"Otherwise do not follow: again never decreases, so those replicas need to be replaced.", ahead)
	}
}

func (j *judge) isLearner(i int) bool { return j.seen[i].Health != nil && j.seen[i].Health.Learner }

// noQuorumWithout reports whether the other members are too few to decide anything, including a replacement. That takes
// more than the power that may be faulty.
func (j *judge) noQuorumWithout(lost func(i int) bool) bool { return j.Power-j.power(lost) < j.Quorum }

// describeLearner names the replacement, unless none can succeed.
func (j *judge) describeLearner() string {
	const what = "it has lost its votes and never votes again"
	if j.noQuorumWithout(j.isLearner) {
		return what
	}
	return what + "; to replace it, its operator stops it and runs 'twothirds member successor --config node.toml'"
}

// noteLostVotes names the restore if no quorum can vote again, or if that depends on the disks of unreachable members.
func (j *judge) noteLostVotes() {
	down := func(i int) bool { return j.Members[i].State == stateUnreachable && j.quorums.Power(i) > 0 }
	switch {
	case j.noQuorumWithout(j.isLearner):
		j.notef("The replicas %v say that they are learners. If their operators confirm that, %s.", j.replicas(j.isLearner), remedy.RestoreAdvice)
	case j.power(down) < j.Power && j.noQuorumWithout(func(i int) bool { return down(i) || j.isLearner(i) }):
		j.notef("Start the replicas %v, or repair their links. If it turns out that their logs are lost, %s.", j.replicas(down), remedy.RestoreAdvice)
	}
}

// replicas returns the ids of the members, given by index, that satisfy a condition.
func (j *judge) replicas(holds func(i int) bool) (ids []message.ReplicaID) {
	for i, m := range j.Members {
		if holds(i) {
			ids = append(ids, m.Replica)
		}
	}
	return ids
}

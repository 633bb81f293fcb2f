package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Effects describes everything that the step changes, one fact per string.
func (s Step) Effects() (effects []string) {
	for _, m := range s.After.List() {
		i := s.Before.Index(m.ID)
		if i < 0 || s.Before.At(i).Key != m.Key {
			effects = append(effects, fmt.Sprintf("replica %d joins with power %d at %s, key %x", m.ID, m.Power, m.Address, m.Key[:]))
			continue
		}
		old := s.Before.At(i)
		if old.Power != m.Power {
			effects = append(effects, fmt.Sprintf("replica %d goes from power %d to %d", m.ID, old.Power, m.Power))
		}
		switch {
		case old.Address == m.Address:
		case old.Address == "":
			effects = append(effects, fmt.Sprintf("replica %d is at %s for all members and clients, whatever their genesis.toml says", m.ID, m.Address))
		case m.Address == "":
			effects = append(effects, fmt.Sprintf("replica %d no longer has a recorded address", m.ID))
		default:
			effects = append(effects, fmt.Sprintf("replica %d moves from %s to %s", m.ID, old.Address, m.Address))
		}
	}
	for _, m := range s.Before.List() {
		if s.After.Index(m.ID) < 0 {
			effects = append(effects, fmt.Sprintf("replica %d is removed", m.ID))
		}
	}
	if len(effects) == 0 {
		effects = append(effects, "the members stay the same, and all other plans are cancelled")
	}
	return effects
}

// Weakens says which fault the cluster no longer tolerates after the step, although it did with the members from which
// the plan starts. It returns "" if there is none.
func (s Step) Weakens(start *message.Members) string {
	switch needed := indispensable(s.After); {
	case start.Quorums().TolerantOfFaults() && !s.After.Quorums().TolerantOfFaults():
		return fmt.Sprintf("the voters would have power %d, so the cluster would tolerate no fault", s.After.Quorums().Total())
	case needed != nil && indispensable(start) == nil:
		return stopsAlone(needed[0])
	}
	return ""
}

// Weaknesses describes each member whose fault the others do not tolerate, one fact per string.
func Weaknesses(members *message.Members) (facts []string) {
	if members.Quorums().F() == 0 {
		return []string{"the cluster tolerates no fault"}
	}
	for _, id := range indispensable(members) {
		facts = append(facts, stopsAlone(id))
	}
	return facts
}

func stopsAlone(id message.ReplicaID) string {
	return fmt.Sprintf("the failure of replica %d alone would stop the cluster", id)
}

// indispensable returns the members without which the others are no quorum.
func indispensable(members *message.Members) (ids []message.ReplicaID) {
	for _, m := range members.List() {
		if q := members.Quorums(); q.Total()-m.Power < q.Quorum() {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Missing returns the voting power whose signatures the step still needs (spec G1). It does not verify signatures.
func (s Step) Missing() uint64 {
	_, _, missing := s.tally()
	return missing
}

func (s Step) tally() (signed, others []message.ReplicaID, missing uint64) {
	missing = s.Before.Quorums().Quorum()
	for _, m := range s.Before.List() {
		if slices.ContainsFunc(s.Change.Votes, func(v message.CertVote) bool { return v.Signer == m.ID }) {
			signed, missing = append(signed, m.ID), missing-min(missing, m.Power)
		} else if m.Power > 0 {
			others = append(others, m.ID)
		}
	}
	return signed, others, missing
}

// Signers says who has signed the step, and who still has to.
func (s Step) Signers() string {
	signed, others, missing := s.tally()
	switch {
	case missing == 0:
		return "signed by " + Names(signed) + ", which is enough"
	case len(signed) == 0:
		return fmt.Sprintf("needs signatures with power %d from %s", missing, Names(others))
	}
	return fmt.Sprintf("signed by %s; needs power %d more from %s", Names(signed), missing, Names(others))
}

// Names returns "replica 1" or "replicas 1, 2".
func Names(ids []message.ReplicaID) string {
	if len(ids) == 1 {
		return fmt.Sprintf("replica %d", ids[0])
	}
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = fmt.Sprint(id)
	}
	return "replicas " + strings.Join(words, ", ")
}

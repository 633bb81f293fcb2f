package story

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// named matches a replica in the text of a violation.
var named = regexp.MustCompile(`\breplicas? (\d+)`)

// namedClient matches a client there.
var namedClient = regexp.MustCompile(`\bclient (\d+)`)

// findInvolved determines the participants involved in the violation: those that its message names and those that
// decided conflicting blocks. If there are none, all correct replicas count as involved.
func (s *Story) findInvolved() {
	if s.Result.Failure == nil || s.violation == len(s.Events) {
		return
	}
	in := make(map[int]bool)
	for _, m := range named.FindAllStringSubmatch(s.Result.Failure.What, -1) {
		if i, err := strconv.Atoi(m[1]); err == nil && i < s.processes() {
			in[i] = true
		}
	}
	if m := namedClient.FindStringSubmatch(firstLine(s.Result.Failure.What)); m != nil && s.Result.Failure.Oracle != liveness {
		if i, err := strconv.Atoi(m[1]); err == nil && i < s.Scenario.Clients {
			in[s.processes()+i] = true
		}
	}
	for _, i := range s.forked() {
		in[i] = true
	}
	for i := range s.participants {
		if in[i] || len(in) == 0 && i < s.processes() && !s.participants[i].untrusted {
			s.involved = append(s.involved, i)
		}
	}
}

// offender returns the participant at which the violation occurs: the only one involved, or the one with which its
// message begins. It returns -1 if there is none, as in a fork, of which either side may be the wrong one.
func (s *Story) offender() int {
	if len(s.involved) > 1 && s.Result.Failure.Oracle == "I1" {
		return -1
	}
	for _, i := range s.involved {
		if len(s.involved) == 1 || strings.HasPrefix(s.Result.Failure.What, s.label(i)+" ") {
			return i
		}
	}
	return -1
}

// suspects returns the offender, or all involved participants if there is none.
func (s *Story) suspects() []int {
	if i := s.offender(); i >= 0 {
		return []int{i}
	}
	return s.involved
}

// forked returns two correct replicas that decided different blocks at one seq, or nil.
func (s *Story) forked() []int {
	type first struct {
		point message.Point
		who   int
	}
	at := make(map[message.Seq]first)
	for i := range s.Events {
		e := &s.Events[i]
		if e.Kind != sim.EventDecide || s.participants[e.Replica].untrusted {
			continue
		}
		old, ok := at[e.Point.Seq]
		if ok && old.point != e.Point {
			return []int{old.who, e.Replica}
		}
		if !ok {
			at[e.Point.Seq] = first{e.Point, e.Replica}
		}
	}
	return nil
}

// markPast marks the causal past of the violation: earlier events of the involved replicas, the messages delivered to
// them, earlier events of the senders, and so on. Without a violation it marks all events.
func (s *Story) markPast() {
	s.relevant, s.needed = make([]bool, len(s.Events)), make(map[uint64]bool)
	s.lostInPast = make(map[uint64]bool)
	alive := make([]bool, len(s.participants))
	for i := range alive {
		alive[i] = s.Result.Failure == nil || slices.Contains(s.involved, i)
	}
	for i := len(s.Events) - 1; i >= 0; i-- {
		e := &s.Events[i]
		who := s.participantOf(e)
		switch e.Kind {
		case sim.EventViolation:
			s.relevant[i] = true
		case sim.EventSend, sim.EventLost:
			if e.Kind == sim.EventSend && s.needed[e.ID] {
				alive[who] = true
			}
			if e.Kind == sim.EventSend && alive[who] && s.copies[e.ID].deliver < 0 && s.copies[e.ID].lost != "" {
				s.lostInPast[e.ID] = true
			}
			s.relevant[i] = s.needed[e.ID] && e.Kind == sim.EventSend || s.timers[i] && alive[who]
		case sim.EventDeliver:
			s.relevant[i] = alive[who] && s.copies[e.ID].deliver == i
			s.needed[e.ID] = s.needed[e.ID] || s.relevant[i]
		default:
			s.relevant[i] = alive[who]
		}
	}
}

package story

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// liveness is the ID of the invariant that a stall violates.
const liveness = "I13"

// headline returns the violation in one line.
func (s *Story) headline() string {
	f := s.Result.Failure
	if b := s.Result.Broken; f == nil && b != nil {
		return fmt.Sprintf("%s violated at %s, as more than f faulty replicas may cause: %s", b.Oracle, formatDuration(b.At), s.readable(b.What))
	}
	if f == nil {
		return fmt.Sprintf("No invariant was violated: %d blocks were decided in %s, and the highest view was %d",
			s.Result.Decisions, formatDuration(s.Result.Elapsed), s.Result.Views)
	}
	return fmt.Sprintf("%s violated at %s: %s", oracleName(f.Oracle), formatDuration(f.At), s.readable(f.What))
}

// oracleName returns the ID of a built-in invariant, or the quoted name of a user-defined one.
func oracleName(id string) string {
	if mustHold(id) != "" {
		return id
	}
	return "Invariant " + strconv.Quote(id)
}

// readable returns the first line of a violation message, with digests replaced by the timeline's block names.
func (s *Story) readable(what string) string {
	what = printedRank.ReplaceAllString(what, "rank (epoch $1, view $2, seq $3)")
	return evidence.ReplaceAllStringFunc(firstLine(s.names.replaceIn(what)), func(m string) string {
		return m + " (" + proofs[m] + ")"
	})
}

var (
	evidence    = regexp.MustCompile(`\bevidence [1-7]\b`)
	printedRank = regexp.MustCompile(`\brank (\d+)/(\d+)/(\d+)`)
)

// mustHold returns the property that a built-in invariant requires, or "" for a user-defined invariant.
func mustHold(oracle string) string {
	for _, o := range sim.Oracles() {
		if o.ID == oracle {
			return o.What
		}
	}
	return ""
}

// summary says which invariant was violated, which replicas are involved, and what the faulty replicas did.
func (s *Story) summary() []string {
	f := s.Result.Failure
	if f == nil {
		return append([]string{s.headline() + "."}, s.culprits()...)
	}
	out := []string{s.headline() + "."}
	if what := mustHold(f.Oracle); what != "" {
		out = append(out, fmt.Sprintf("%s requires that %s.", f.Oracle, what))
	}
	if between := s.between(); between != "" {
		out = append(out, between)
	}
	out = append(out, s.wrongStep()...)
	if f.Oracle == "I2" || f.Oracle == "I9" || f.Oracle == "app" {
		return append(out, "A Byzantine replica cannot cause this, because correct replicas execute the same blocks. The bug is in the application or in the engine.")
	}
	out = append(out, s.culprits()...)
	if f.Oracle == liveness {
		for i, x := range s.finalStates {
			if x.up && !s.participants[i].untrusted && x.Waiting != "" {
				out = append(out, fmt.Sprintf("%s waits for %s.", capital(s.participants[i].label), x.Waiting))
			}
		}
	}
	return out
}

// between names the replicas that the violation concerns.
func (s *Story) between() string {
	switch fork := s.forked(); {
	case len(fork) == 2:
		at, one, two := s.fork(fork)
		return fmt.Sprintf("The conflict is between %s, which decided %s, and %s, which decided %s at the same sequence number %d.",
			s.participants[fork[0]].label, one, s.participants[fork[1]].label, two, at)
	case s.offender() >= s.processes():
		return fmt.Sprintf("The violation occurred at %s.", s.label(s.offender()))
	case s.offender() >= 0:
		return fmt.Sprintf("The violation occurred at %s (%s).", s.label(s.offender()), s.role(s.offender()))
	case len(s.involved) > 1 && s.Result.Failure.Oracle != liveness:
		return "The violation involves " + s.list(s.involved) + "."
	}
	return ""
}

// fork returns the seq at which two replicas decided different blocks, and the names of the blocks.
func (s *Story) fork(who []int) (seq uint64, one, two string) {
	decided := make(map[uint64]map[int]string)
	for i := range s.Events {
		e := &s.Events[i]
		if e.Kind != sim.EventDecide || !slices.Contains(who, e.Replica) {
			continue
		}
		at := decided[uint64(e.Point.Seq)]
		if at == nil {
			at = make(map[int]string)
			decided[uint64(e.Point.Seq)] = at
		}
		at[e.Replica] = s.names.of(e.Point)
		if a, b := at[who[0]], at[who[1]]; a != "" && b != "" && a != b {
			return uint64(e.Point.Seq), a, b
		}
	}
	return 0, "", ""
}

// wrongStep names the step in which the violation occurs, and quotes the steps that lead to it most directly.
func (s *Story) wrongStep() []string {
	if s.violation == len(s.Events) {
		return nil
	}
	last := &s.steps[len(s.steps)-1]
	if s.Result.Failure.Oracle == liveness {
		return []string{fmt.Sprintf("No single step is wrong: the wait becomes too long in step %d. %s", last.number, s.lastDecision())}
	}
	text := fmt.Sprintf("Step %d is the first that violates an invariant.", last.number)
	if done := s.sentences(last); len(done) > 1 && last.who >= 0 {
		text += fmt.Sprintf(" In it, %s %s.", s.label(last.who), strings.Join(done[:len(done)-1], "; "))
	}
	latest := s.lastInput(func(*messageCopy) bool { return true })
	if latest != nil {
		text += " Before it, " + s.input(latest)
	}
	forged := s.lastInput(func(c *messageCopy) bool { return c.lie != "" })
	if forged != nil && forged != latest && !ends(forged) {
		text += " Earlier, " + s.input(forged)
	}
	return []string{text}
}

// lastDecision says when the highest block was first decided.
func (s *Story) lastDecision() string {
	var top *sim.Event
	for i := range s.Events {
		if e := &s.Events[i]; e.Kind == sim.EventDecide && (top == nil || e.Point.Seq > top.Point.Seq) {
			top = e
		}
	}
	if top == nil {
		return "No block was decided."
	}
	return fmt.Sprintf("The last block, %s, was first decided at %s.", s.names.of(top.Point), formatDuration(top.At))
}

// lastInput returns the last delivery to a suspect of a copy that matches, or the end of its previous process if that is
// later, or nil. Messages that the timeline omits do not count.
func (s *Story) lastInput(matches func(*messageCopy) bool) *sim.Event {
	who := s.suspects()
	for i := len(s.Events) - 1; i >= 0; i-- {
		e := &s.Events[i]
		if !slices.Contains(who, s.participantOf(e)) {
			continue
		}
		c := s.copies[e.ID]
		ended := ends(e) && e.At < s.Result.Failure.At // and not in the step of the violation
		if ended || e.Kind == sim.EventDeliver && c.deliver == i && c.step > 0 && matches(c) {
			return e
		}
	}
	return nil
}

// input describes a result of lastInput.
func (s *Story) input(e *sim.Event) string {
	who := fmt.Sprintf("at %s, %s", formatDuration(e.At), s.label(e.Replica))
	if ends(e) {
		return fmt.Sprintf("%s %s.", who, s.describeEvent(e))
	}
	c := s.copies[e.ID]
	what := action{text: s.messageText(e.Msg), lie: c.lie}
	return fmt.Sprintf("%s receives %s, which %s has sent in step %d.", who, s.sentence(&what), s.label(e.Peer), c.step)
}

// culprits describes what each faulty replica did, and who holds evidence against it.
func (s *Story) culprits() []string {
	var out []string
	if len(s.Scenario.Byzantine)+len(s.Scenario.Twins) == 0 {
		out = append(out, "No replica is Byzantine in this run.")
	}
	for i := range s.Scenario.Replicas { // twins are reported with their replica
		if e := &s.participants[i]; e.faulty() {
			out = append(out, fmt.Sprintf("%s is %s.%s%s", capital(e.label), s.role(i), s.liesOf(i), s.proofOf(i)))
		}
	}
	return out
}

// liesOf lists the steps in which a replica sent Byzantine messages, and quotes the first such message.
func (s *Story) liesOf(who int) string {
	var where []int
	first := ""
	for i := range s.steps {
		x := &s.steps[i]
		k := slices.IndexFunc(x.actions, func(a action) bool { return a.lie != "" })
		if k >= 0 && s.identity(x.who) == who {
			where = append(where, x.number)
			first = cmp.Or(first, s.sentence(&x.actions[k]))
		}
	}
	switch {
	case len(where) > 0:
		return fmt.Sprintf(" It sent Byzantine messages in %s, beginning with %s.", stepList(where), first)
	case s.participants[who].byzantine:
		return " None of its messages in the timeline is forged, but it may have withheld or delayed others."
	}
	return ""
}

// proofOf lists the correct replicas that hold evidence against a replica.
func (s *Story) proofOf(who int) string {
	var holders []string
	for i := range s.Events {
		e := &s.Events[i]
		if e.Kind == sim.EventEvidence && e.Peer == s.identity(who) {
			if h := s.participants[e.Replica].short; !slices.Contains(holders, h) {
				holders = append(holders, h)
			}
		}
	}
	if len(holders) == 0 {
		return ""
	}
	return " Replicas with evidence against it: " + strings.Join(holders, ", ") + "."
}

func capital(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

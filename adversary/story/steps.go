package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// step is what one participant does at one time.
type step struct {
	number  int
	at      clock.Duration
	who     int
	epoch   message.Epoch // newest epoch of a correct replica
	view    message.View  // highest view of a correct replica in that epoch
	after   []int         // numbers of the steps whose messages have arrived since the participant's previous step
	actions []action
	key     bool // the step is never folded
	broken  bool // the violation occurs in this step
}

// action is one thing that a participant does in a step.
type action struct {
	text string
	ids  []uint64 // the copies, if the action sends a message
	lie  string
}

// briefAbove is the number of deliveries above which a timeline omits minor messages.
const briefAbove = 60

// minor reports whether long timelines omit a message. They omit STATUS messages and retransmissions, unless these are
// Byzantine.
func (s *Story) minor(e *sim.Event) bool {
	c := s.copies[e.ID]
	return c.lie == "" && (c.repeat || e.Msg.Kind() == message.KindStatus)
}

// buildSteps turns the relevant events into steps. It adds all faults, because one that keeps a message from being sent
// is not in the causal past of its consequences.
func (s *Story) buildSteps() {
	w := stepBuilder{s: s, arrived: make([][]int, len(s.participants))}
	w.notices, w.shown = s.notices(), make([][]int, len(s.faults))
	deliveries := 0
	for i := range s.Events {
		if s.relevant[i] && s.Events[i].Kind == sim.EventDeliver {
			deliveries++
		}
	}
	w.brief = deliveries > briefAbove
	for i := range s.Events {
		e := &s.Events[i]
		w.announce(e.At)
		if (e.Kind == sim.EventEpoch || e.Kind == sim.EventEnter) && e.Epoch > w.epoch && !s.participants[e.Replica].untrusted {
			w.epoch, w.view = e.Epoch, 0
		}
		if s.relevant[i] || injected(e.Kind) || e.Kind == sim.EventSend && s.lostInPast[e.ID] {
			w.event(i)
		}
	}
	if s.Result.Failure == nil {
		w.announce(s.Result.Elapsed)
	}
	s.steps = w.steps
	for i := range s.faults {
		s.faults[i].conclude(w.shown[i])
	}
}

// injected reports whether events of a kind are faults, or their consequences for a process.
func injected(k sim.EventKind) bool {
	return k == sim.EventBoot || k == sim.EventCrash || k == sim.EventPause || k == sim.EventFault
}

// notice is a step for something that causes no event.
type notice struct {
	at    clock.Duration
	text  string
	fault int // index of the fault that begins, or -1
}

// notices returns when the timed faults begin and end, and when the network heals, in that order at one instant.
func (s *Story) notices() (list []notice) {
	for i := range s.faults {
		f := &s.faults[i]
		if f.timed {
			list = append(list, notice{f.from, fmt.Sprintf("fault %d begins: %s", i+1, f.Text), i})
		}
		if f.timed && f.to > 0 {
			list = append(list, notice{f.to, fmt.Sprintf("fault %d ends", i+1), -1})
		}
	}
	if s.Scenario.Heal > 0 {
		list = append(list, notice{s.Scenario.Heal, "the network heals", -1})
	}
	slices.SortStableFunc(list, func(a, b notice) int { return cmp.Compare(a.at, b.at) })
	return list
}

// announce adds the notices that are due.
func (w *stepBuilder) announce(now clock.Duration) {
	for len(w.notices) > 0 && w.notices[0].at <= now {
		n := w.notices[0]
		w.notices = w.notices[1:]
		x := w.step(n.at, -1)
		x.actions, x.key = append(x.actions, action{text: n.text}), true
		if n.fault >= 0 {
			w.shown[n.fault] = append(w.shown[n.fault], x.number)
		}
	}
}

// noEffect is the outcome of a fault that the run has not reached.
const noEffect = "did not take effect"

// conclude sets the outcome of a fault, given the steps that show it.
func (f *fault) conclude(steps []int) {
	switch {
	case len(steps) > 0:
		f.Outcome = stepList(slices.Compact(steps))
	case f.timed || f.shows != nil:
		f.Outcome = noEffect
	}
}

// stepList names the first few of some steps.
func stepList(steps []int) string {
	const most = 8
	var list []string
	for _, n := range steps[:min(len(steps), most)] {
		list = append(list, fmt.Sprint(n))
	}
	switch {
	case len(steps) == 1:
		return "step " + list[0]
	case len(steps) > most:
		return fmt.Sprintf("steps %s and %d more", strings.Join(list, ", "), len(steps)-most)
	}
	return "steps " + strings.Join(list, ", ")
}

// stepBuilder groups events into steps.
type stepBuilder struct {
	s       *Story
	brief   bool
	epoch   message.Epoch
	view    message.View
	steps   []step
	arrived [][]int  // by participant: steps whose messages have arrived since its last step
	notices []notice // those that are not due yet
	shown   [][]int  // by fault: the steps that show it
}

func (w *stepBuilder) event(i int) {
	s := w.s
	e := &s.Events[i]
	who := s.participantOf(e)
	switch e.Kind {
	case sim.EventDeliver:
		if n := s.copies[e.ID].step; n > 0 && !slices.Contains(w.arrived[who], n) {
			w.arrived[who] = append(w.arrived[who], n)
		}
		return
	case sim.EventSend:
		if s.timers[i] {
			x := w.step(e.At, who)
			fires := action{text: fmt.Sprintf("times out in view %d", e.Msg.(*message.Suspect).View)}
			x.actions = slices.Insert(x.actions, 0, fires)
			x.key = true
		}
		if (s.needed[e.ID] || s.lostInPast[e.ID]) && (!w.brief || !s.minor(e)) {
			x := w.send(e, who)
			x.key = x.key || s.key[i]
		}
		return
	case sim.EventViolation:
		w.violation(e)
		return
	case sim.EventEnter:
		if !s.participants[who].untrusted && e.Epoch == w.epoch {
			w.view = max(w.view, e.View)
		}
	}
	if text := s.describeEvent(e); text != "" && !s.initial(e) {
		x := w.step(e.At, who)
		at := len(x.actions)
		for e.Kind == sim.EventBoot && at > 0 && strings.HasPrefix(x.actions[at-1].text, "decides ") {
			at-- // the simulator reports a start after the replay of the log, which is part of it
		}
		x.actions = slices.Insert(x.actions, at, action{text: text})
		x.epoch, x.view, x.key = w.epoch, w.view, x.key || s.key[i]
		for k := range s.faults {
			if shows := s.faults[k].shows; shows != nil && shows(e) {
				w.shown[k] = append(w.shown[k], x.number)
			}
		}
	}
}

// step returns the last step if it has this time and participant, and otherwise starts a new one.
func (w *stepBuilder) step(at clock.Duration, who int) *step {
	if n := len(w.steps); n > 0 && w.steps[n-1].who == who && w.steps[n-1].at == at {
		return &w.steps[n-1]
	}
	w.steps = append(w.steps, step{number: len(w.steps) + 1, at: at, who: who, epoch: w.epoch, view: w.view})
	x := &w.steps[len(w.steps)-1]
	if who >= 0 {
		slices.Sort(w.arrived[who])
		x.after, w.arrived[who] = w.arrived[who], nil
	}
	return x
}

// send adds a message to a step. Copies of one message to several recipients become one action.
func (w *stepBuilder) send(e *sim.Event, who int) *step {
	s := w.s
	x := w.step(e.At, who)
	s.copies[e.ID].step = x.number
	text := s.messageText(e.Msg)
	c := s.copies[e.ID]
	for i := range x.actions {
		if a := &x.actions[i]; a.text == text && a.lie == c.lie && len(a.ids) > 0 {
			a.ids = append(a.ids, e.ID)
			return x
		}
	}
	x.actions = append(x.actions, action{text: text, ids: []uint64{e.ID}, lie: c.lie})
	return x
}

// violation adds a step for the violation.
func (w *stepBuilder) violation(e *sim.Event) {
	x := w.step(e.At, w.s.offender())
	x.broken, x.key = true, true
	x.actions = append(x.actions, action{text: "VIOLATION of " + w.s.readable(e.Note)})
}

// describeEvent describes an event other than a message. It returns "" for events that the timeline does not show.
func (s *Story) describeEvent(e *sim.Event) string {
	n := &s.names
	switch e.Kind {
	case sim.EventBoot:
		if s.first[e] {
			return "starts"
		}
		return "restarts"
	case sim.EventCrash:
		return e.Note
	case sim.EventPause:
		return s.describePause(e)
	case sim.EventEnter:
		return fmt.Sprintf("enters view %d with base %s", e.View, n.of(e.Point))
	case sim.EventEpoch:
		return fmt.Sprintf("begins epoch %d after %s", e.Epoch, n.of(e.Point))
	case sim.EventLeave:
		return fmt.Sprintf("starts a view change to view %d", e.View)
	case sim.EventDecide:
		return "decides " + n.of(e.Point)
	case sim.EventStable:
		return "has a stable checkpoint at " + n.of(e.Point)
	case sim.EventEvidence:
		what := proofs[e.Note]
		if what == "" {
			what = e.Note
		}
		return fmt.Sprintf("has evidence against replica %d: %s", e.Peer, what)
	case sim.EventRead:
		return "ends a " + e.Note
	case sim.EventAck:
		return fmt.Sprintf("receives its result from block %d", e.Point.Seq)
	case sim.EventFault:
		return describeFault(e.Note)
	}
	return ""
}

// recipients lists the recipients of a message, followed by those that did not receive it.
func (s *Story) recipients(a *action) string {
	var to, lost []string
	for _, id := range a.ids {
		c := s.copies[id]
		short := s.participants[s.Events[c.send].Peer].short
		to = append(to, short)
		if c.deliver < 0 && c.lost != "" {
			lost = append(lost, short)
		}
	}
	text := strings.Join(to, ", ")
	if len(lost) > 0 {
		text += " (not delivered to " + strings.Join(lost, ", ") + ")"
	}
	return text
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return strings.TrimRight(line, " :")
}

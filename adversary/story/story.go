package story

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// EventsMax is the maximum number of events that a Story keeps. When it is reached, the older half is dropped, except
// for faults, restarts, view changes and evidence.
const EventsMax = 200_000

// Story is the timeline of one simulation run. It is immutable and safe for concurrent use.
type Story struct {
	Scenario sim.Scenario // with defaults filled in
	Result   *sim.Result
	Events   []sim.Event // in order; the violation is the last one
	Missing  int         // number of older events that were dropped

	participants []participant
	lastEpoch    int            // the newest epoch that has begun
	elapsed      clock.Duration // the length of the run
	names        names
	copies       map[uint64]*messageCopy // by Event.ID
	violation    int                     // index in Events, or len(Events) if there is none
	involved     []int                   // sorted processes that the violation concerns
	relevant     []bool                  // by event: whether it is in the causal past of the violation
	needed       map[uint64]bool         // by Event.ID: whether the message is in that past
	lostInPast   map[uint64]bool         // by Event.ID: whether the message was lost, and a step in that past has sent it
	first        map[*sim.Event]bool     // events of a process's first start
	pauses       map[*sim.Event]*span    // by sim.EventPause
	faults       []fault
	timers       map[int]bool // first SUSPECT of a replica in a view, which shows that its progress timer expired
	key          []bool       // by event: whether it is never folded
	steps        []step
	finalStates  []processState
}

// messageCopy is one copy of a message, sent to one recipient.
type messageCopy struct {
	send, deliver int // indices in Events, or -1 if unknown or not delivered
	step          int // number of the step that sends it, or 0 if the timeline omits it
	lost          string
	lie           string // why the message is Byzantine, or ""
	sender        string // "down" or "paused" if its sender was, which does not stop a Byzantine behaviour
	repeat        bool   // the same message was sent to the same recipient before
}

// processState is the state of a process at the violation or at the end.
type processState struct {
	up     bool
	member bool // of the newest epoch
	core.Status
}

// New runs a scenario with its seed and returns the timeline. opts configure the run, for example with an application,
// invariants or Byzantine behaviours.
func New(sc sim.Scenario, opts ...sim.Option) *Story {
	return Of(func(more ...sim.Option) *sim.Result { return sim.Play(sc, append(slices.Clip(opts), more...)...) })
}

// Of returns the timeline of the simulation that play runs. play must pass its options on to the simulator.
func Of(play func(...sim.Option) *sim.Result) *Story {
	r := recorder{}
	s := &Story{Result: play(sim.WithInvariant(&r))}
	if r.world == nil { // no event occurred, because the scenario is invalid
		s.Scenario = s.Result.Scenario
	} else {
		s.Scenario, s.lastEpoch = r.world.Scenario(), int(r.world.Members().Epoch())
	}
	s.elapsed = s.Result.Elapsed
	s.Events, s.Missing, s.finalStates = r.events, r.missing, r.finalStates
	s.violation = len(s.Events)
	if s.Result.Failure != nil && r.world != nil {
		s.moveViolationLast(r.broken)
	}
	s.listParticipants()
	s.faults = s.listFaults()
	s.names = newNames(s.Events)
	s.matchCopies()
	s.markLies()
	s.findInvolved()
	s.markPast()
	s.markKeyEvents()
	s.buildSteps()
	return s
}

// moveViolationLast moves the violation after the other events of its loop turn, because the simulator checks
// invariants before it reports those events.
func (s *Story) moveViolationLast(broken int) {
	e := s.Events[broken]
	s.Events = append(slices.Delete(s.Events, broken, broken+1), e)
	s.violation = len(s.Events) - 1
}

// Broken returns the violation, or nil.
func (s *Story) Broken() *sim.Failure { return s.Result.Failure }

// recorder records events. It is an invariant that always holds.
type recorder struct {
	world       *sim.World
	events      []sim.Event
	missing     int
	broken      int
	finalStates []processState
	failed      bool // a violation ends the run with this turn
	over        bool // a process has stopped since that violation
}

// Name implements sim.Invariant.
func (*recorder) Name() string { return "story" }

// OnEvent implements sim.Invariant. The simulator finishes the turn of a violation, but the final states must agree with
// the events. A later stop therefore ends the recording. A later start counts, because the violation was a part of it.
func (r *recorder) OnEvent(w *sim.World, e sim.Event) error {
	r.world = w
	r.over = r.over || r.failed && ends(&e) && r.finalStates[e.Replica].up
	if r.over {
		return nil
	}
	if len(r.events) == EventsMax {
		r.dropOldest()
	}
	r.events = append(r.events, e)
	if e.Kind == sim.EventViolation {
		r.broken, r.failed = len(r.events)-1, !strings.HasPrefix(e.Note, "beyond f: ")
	}
	if e.Kind == sim.EventViolation || e.Kind == sim.EventBoot && r.failed {
		r.recordStates(w)
	}
	return nil
}

// dropOldest drops the older half of the events, except for up to EventsMax/10 key events.
func (r *recorder) dropOldest() {
	const half = EventsMax / 2
	kept := 0
	for i := range r.events[:half] {
		if keyEvent(r.events[i].Kind) && kept < EventsMax/10 {
			r.events[kept] = r.events[i]
			kept++
		}
	}
	r.events = append(r.events[:kept], r.events[half:]...)
	r.missing += half - kept
	r.broken -= half - kept
}

// AtEnd implements sim.Invariant.
func (r *recorder) AtEnd(w *sim.World) error {
	r.world = w
	r.recordStates(w)
	return nil
}

func (r *recorder) recordStates(w *sim.World) {
	r.finalStates = nil
	sc := w.Scenario()
	for i := range w.Processes() {
		member := w.Members().Index(message.ReplicaID(replicaOf(&sc, i))) >= 0
		r.finalStates = append(r.finalStates, processState{w.Up(i), member, w.Status(i)})
	}
}

// participant is a replica process or a client.
type participant struct {
	label     string // such as "replica 3"
	short     string // such as "3"; a client keeps its label
	client    bool
	flaws     []string // why it is not correct
	byzantine bool     // it has a Byzantine behaviour

	// untrusted means that it may contradict itself. The simulator neither checks nor reports its views and decisions.
	untrusted bool
}

func (p *participant) faulty() bool { return len(p.flaws) > 0 }

func (s *Story) listParticipants() {
	sc := &s.Scenario
	untrusted := sc.Faulty()
	for i := range s.processes() {
		e := participant{short: fmt.Sprint(s.identity(i)), flaws: s.flaws(i), untrusted: slices.Contains(untrusted, s.identity(i))}
		if i >= sc.Replicas {
			e.short += "'"
		}
		e.label = "replica " + e.short
		e.byzantine = slices.ContainsFunc(sc.Byzantine, func(l sim.Liar) bool { return l.Replica == i })
		s.participants = append(s.participants, e)
	}
	for i := range sc.Clients {
		label := fmt.Sprint("client ", i)
		s.participants = append(s.participants, participant{label: label, short: label, client: true})
	}
}

// identity returns the replica whose key a process has.
func (s *Story) identity(process int) int { return replicaOf(&s.Scenario, process) }

func replicaOf(sc *sim.Scenario, process int) int {
	if process >= sc.Replicas {
		return sc.Twins[process-sc.Replicas]
	}
	return process
}

// processes returns the number of replica processes.
func (s *Story) processes() int { return s.Scenario.Replicas + len(s.Scenario.Twins) }

// participantOf returns the participant of an event, or -1.
func (s *Story) participantOf(e *sim.Event) int {
	switch e.Kind {
	case sim.EventViolation:
		return -1
	case sim.EventAck, sim.EventRead:
		return s.processes() + e.Replica
	}
	return e.Replica
}

// matchCopies pairs the send event of each message copy with its delivery.
func (s *Story) matchCopies() {
	s.copies = make(map[uint64]*messageCopy)
	s.timers, s.first, s.pauses = make(map[int]bool), make(map[*sim.Event]bool), make(map[*sim.Event]*span)
	said := make(map[string]bool)
	processes := make([]process, s.processes())
	for i := range s.Events {
		e := &s.Events[i]
		state := ""
		if who := s.participantOf(e); who >= 0 && who < len(processes) {
			s.follow(&processes[who], e)
			state = processes[who].state(e.At)
		}
		switch e.Kind {
		case sim.EventSend:
			if m, ok := e.Msg.(*message.Suspect); ok && !s.participants[e.Replica].untrusted {
				key := fmt.Sprint(e.Replica, " suspects ", m.Epoch, m.View)
				s.timers[i] = !said[key]
				said[key] = true
			}
			key := fmt.Sprint(e.Replica, " ", e.Peer, " ", messageKey(e.Msg))
			s.copies[e.ID] = &messageCopy{send: i, deliver: -1, repeat: said[key], sender: state}
			said[key] = true
		case sim.EventDeliver:
			c := s.copyOf(e.ID)
			switch {
			case state == "down":
				c.lost = "the recipient is down"
			case c.deliver < 0:
				c.deliver = i
			}
		case sim.EventLost:
			s.copyOf(e.ID).lost = e.Note
		}
	}
}

// messageKey identifies the content of a message, to recognize retransmissions. sim.Describe alone does not distinguish
// requests or replies from each other.
func messageKey(m message.Message) string {
	key := sim.Describe(m)
	switch m := m.(type) {
	case *message.Requests:
		for i := range m.List {
			r := &m.List[i]
			key += fmt.Sprintf(" %x/%v/%d", r.Client, r.Session, r.Number)
		}
	case *message.Reply:
		key += fmt.Sprintf(" %v/%d/%x", m.Request, m.Code, m.Result)
	}
	return key
}

// copyOf returns the entry for an ID, and creates one if the send event was dropped.
func (s *Story) copyOf(id uint64) *messageCopy {
	c := s.copies[id]
	if c == nil {
		c = &messageCopy{send: -1, deliver: -1}
		s.copies[id] = c
	}
	return c
}

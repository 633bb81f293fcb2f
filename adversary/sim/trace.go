package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// EventKind is the kind of an Event.
type EventKind uint8

// The kinds of events.
const (
	EventSend      EventKind = iota + 1 // Replica sends Msg to Peer; ID identifies the copy; Note says what a Byzantine behaviour has done to it
	EventDeliver                        // the copy ID of Msg from Peer arrives at Replica
	EventLost                           // the copy ID of Msg from Replica to Peer never arrives; Note says why
	EventBoot                           // Replica starts
	EventCrash                          // Replica's process ends, to start again at At + Until; Note says how, and begins with "crashes", "stops" or "halts"
	EventPause                          // Replica is paused until At + Until
	EventEnter                          // Replica enters View of Epoch, with base Point
	EventLeave                          // Replica starts a view change to View
	EventDecide                         // Replica decides Point
	EventExecute                        // Replica has executed Point; Note is the state digest
	EventStable                         // Replica's stable checkpoint is Point
	EventEvidence                       // Replica has evidence against Peer
	EventAck                            // the client with number Replica accepts a result from block Point
	EventFault                          // a disk or application fault occurs at Replica; Note names it
	EventViolation                      // an invariant is violated; Note says how
	EventEpoch                          // Replica begins Epoch, whose root is Point
	EventRead                           // the client with number Replica ends the read that Note describes, and has seen block Point
)

var eventNames = [...]string{
	EventSend: "send", EventDeliver: "deliver", EventLost: "lost", EventBoot: "boot", EventCrash: "crash", EventPause: "pause",
	EventEnter: "enter", EventLeave: "leave", EventDecide: "decide", EventExecute: "execute", EventStable: "stable",
	EventEvidence: "evidence", EventAck: "ack", EventFault: "fault", EventViolation: "violation", EventEpoch: "epoch", EventRead: "read",
}

// String implements fmt.Stringer.
func (k EventKind) String() string {
	if int(k) < len(eventNames) {
		return eventNames[k]
	}
	return fmt.Sprint("event ", uint8(k))
}

// Event is something that happened in a run. Reports and user-defined invariants consume events. Fields that do not
// apply to the kind are zero.
type Event struct {
	At      clock.Duration // time since the start of the run
	Kind    EventKind
	Replica int    // process or client to which it happened
	Peer    int    // the other endpoint of a message, or the culprit of evidence
	ID      uint64 // identifies a message to one recipient; duplicates and replays share it
	Msg     message.Message
	Point   message.Point
	Epoch   message.Epoch
	View    message.View
	Until   clock.Duration
	Note    string

	processes int // the clients are numbered from here on as endpoints of links; 0 if unknown
}

// end names an endpoint of a link. A client has the same name as in reports of violations.
func (e *Event) end(i int) string {
	if e.processes > 0 && i >= e.processes {
		return fmt.Sprint("client ", i-e.processes)
	}
	return fmt.Sprint(i)
}

// String formats the event on one line.
func (e Event) String() string {
	at := fmt.Sprintf("%12v ", e.At)
	switch e.Kind {
	case EventSend:
		text := at + fmt.Sprintf("%s -> %s %v", e.end(e.Replica), e.end(e.Peer), Describe(e.Msg))
		if e.Note != "" {
			text += " (Byzantine: " + e.Note + ")"
		}
		return text
	case EventDeliver:
		return at + fmt.Sprintf("%s <- %s %v", e.end(e.Replica), e.end(e.Peer), e.Msg.Kind())
	case EventLost:
		return at + fmt.Sprintf("%s -x %s %v: %s", e.end(e.Replica), e.end(e.Peer), e.Msg.Kind(), e.Note)
	case EventBoot:
		return at + fmt.Sprintf("%d boots", e.Replica)
	case EventCrash:
		return at + fmt.Sprintf("%d %s", e.Replica, e.Note)
	case EventPause:
		return at + fmt.Sprintf("%d pauses for %v", e.Replica, e.Until)
	case EventEnter:
		return at + fmt.Sprintf("%d enters view %d with base %v", e.Replica, e.View, e.Point)
	case EventLeave:
		return at + fmt.Sprintf("%d starts a view change to view %d", e.Replica, e.View)
	case EventDecide, EventExecute, EventStable:
		return at + fmt.Sprintf("%d %vs %v %s", e.Replica, e.Kind, e.Point, e.Note)
	case EventEvidence:
		return at + fmt.Sprintf("%d has evidence against %d: %s", e.Replica, e.Peer, e.Note)
	case EventAck:
		return at + fmt.Sprintf("client %d receives its result from block %d: %s", e.Replica, e.Point.Seq, e.Note)
	case EventRead:
		return at + fmt.Sprintf("client %d ends a %s, and has seen block %d", e.Replica, e.Note, e.Point.Seq)
	case EventEpoch:
		return at + fmt.Sprintf("%d begins epoch %d after %v", e.Replica, e.Epoch, e.Point)
	case EventViolation:
		return at + "VIOLATION " + e.Note
	}
	return at + fmt.Sprintf("%d %v %s", e.Replica, e.Kind, e.Note)
}

// Invariant is a user-defined property of a run. The simulator never calls its methods concurrently within one run, and
// ends the run at the first error.
type Invariant interface {
	// Name returns the name for Failure.Oracle.
	Name() string
	// OnEvent is called after each event.
	OnEvent(*World, Event) error
	// AtEnd is called when everything is decided.
	AtEnd(*World) error
}

// emit reports an event to the WithTrace function and to the invariants. If an event is expensive to build, check
// watched first.
func (w *World) emit(e Event) {
	if !w.watched() {
		return
	}
	e.At, e.processes = w.elapsed(), len(w.hosts)
	if w.trace != nil {
		w.trace(e)
	}
	for _, v := range w.invariants {
		if err := v.OnEvent(w, e); err != nil && w.failure == nil {
			w.fail(v.Name(), err.Error())
		}
	}
}

func (w *World) watched() bool { return w.trace != nil || len(w.invariants) > 0 }

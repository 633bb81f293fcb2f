package shrink

import (
	"errors"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// tally counts events as defined in the package comment. It is an invariant that fails when there are too many events,
// which ends the run early.
type tally struct {
	most   int // limit for events
	faulty []int
	until  clock.Duration // if above 0, messages and timers count only before it
	fired  map[firing]bool
	done   bool
	events int
}

// firing identifies the first expiry of a replica's progress timer in a view.
type firing struct {
	replica int
	view    message.View
}

func newTally(sc *sim.Scenario, live bool) *tally {
	t := &tally{most: unbounded, faulty: sc.Faulty(), fired: make(map[firing]bool)}
	if live {
		t.until = max(sc.Heal, 1)
	}
	return t
}

var errLong = errors.New("the run exceeds its event limit")

// Name implements sim.Invariant.
func (*tally) Name() string { return "short" }

// AtEnd implements sim.Invariant.
func (*tally) AtEnd(*sim.World) error { return nil }

// OnEvent implements sim.Invariant.
func (t *tally) OnEvent(_ *sim.World, e sim.Event) error {
	t.see(e)
	if t.events > t.most {
		return errLong
	}
	return nil
}

func (t *tally) see(e sim.Event) {
	late := t.until > 0 && e.At >= t.until
	switch e.Kind {
	case sim.EventViolation:
		t.done = true
	case sim.EventCrash, sim.EventPause, sim.EventFault:
		t.add(true)
	case sim.EventDeliver:
		t.add(!late)
	case sim.EventSend:
		if m, ok := e.Msg.(*message.Suspect); ok && !slices.Contains(t.faulty, e.Replica) {
			f := firing{e.Replica, m.View}
			t.add(!late && !t.fired[f])
			t.fired[f] = true
		}
	}
}

func (t *tally) add(counts bool) {
	if counts && !t.done {
		t.events++
	}
}

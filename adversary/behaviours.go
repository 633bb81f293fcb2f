package adversary

import (
	"fmt"
	"reflect"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// withObserved adds behaviours that mark a run in which they send anything other than the messages of the honest core.
// The simulator marks what they do to incoming messages and to the links.
func withObserved(list []Behaviour) sim.Option {
	return func(w *World) {
		for _, b := range list {
			begin := b.New
			b.New = func(e *Env) Sender {
				return observe(e, begin, func() { w.Sometimes(sim.MarkActed(b.Name), true) })
			}
			sim.WithBehaviours(b)(w)
		}
	}
}

// observe starts a behaviour, and calls acted unless it sends each message of the core once, unchanged and at once.
func observe(e *Env, begin func(*Env) Sender, acted func()) Sender {
	var due message.Message // that the behaviour is handling and has not sent yet
	var receiver message.ReplicaID
	send := e.Send
	e.Send = func(to message.ReplicaID, m message.Message) {
		if to == receiver && reflect.DeepEqual(m, due) {
			due = nil
		} else {
			acted()
		}
		send(to, m)
	}
	handle := begin(e)
	return func(to message.ReplicaID, m message.Message) {
		due = m
		receiver = to
		handle(to, m)
		if due != nil {
			acted()
		}
		due = nil
	}
}

// activity says whether the runs have tested a behaviour.
func activity(name string, tally *sim.Tally) string {
	const acts = "changed, added, delayed or withheld a message"
	runs := tally.Marks[sim.MarkActed(name)]
	if runs == 0 {
		return fmt.Sprintf("not tested: the behaviour %q, which never %s; check its conditions, or add runs with adversary.Worlds", name, acts)
	}
	return fmt.Sprintf("%6d in which the behaviour %q %s", runs, name, acts)
}

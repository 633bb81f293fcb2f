package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Watching lists the behaviours that try to mislead or stall a watcher (spec W2, W3, W5). They have an effect only if
// clients watch events.
var Watching = append(slices.Clip(eventLies),
	Behaviour{"fickle-events", "picks a lie about events, or the truth, for each answer; breaks watchers that come to rely on a replica", "spec W5", newFickleEvents})

var eventLies = []Behaviour{
	{"false-events", "invents, alters, skips and misdates events; breaks watchers that accept one replica's event", "spec W2", newFalseEvents},
	{"no-events", "never answers a watcher; breaks watchers that ask only f+1 replicas", "spec W5", newNoEvents},
	{"trickle-events", "sends one event at a time, at once or late; breaks watchers that compare whole answers", "spec W2", newTrickleEvents},
	{"false-expiry", "claims to have removed the next event; breaks watchers that believe one replica's retention", "spec W3", newFalseExpiry},
	{"deny-events", "refuses every watcher; breaks watchers that give up at the first refusal", "spec W3", newDenyEvents},
	{"false-last", "understates or overstates its last event; breaks watchers that believe one replica's range", "spec W3", newFalseLast},
	{"false-generation", "misstates or omits its recovery generation; breaks watchers that believe one replica's generation", "spec W6", newFalseGeneration},
}

// withEvents returns a Sender that passes the core's EVENTS to f, and sends all other messages unchanged.
func withEvents(e *Env, f func(to message.ReplicaID, m message.Events)) Sender {
	return insteadOf(e, func(to message.ReplicaID, a *message.Events) { f(to, *a) })
}

// newFalseEvents tells the same lie as every other replica with this behaviour that answers from the same block. If it
// has no event it invents one, which arrives before the true one exists.
func newFalseEvents(e *Env) Sender {
	return withEvents(e, func(to message.ReplicaID, m message.Events) {
		m.List = slices.Clone(m.List)
		switch i := len(m.List) / 2; {
		case len(m.List) == 0:
			m.List, m.Last = []message.Event{{Block: m.Seq + 1, Data: []byte("forged")}}, m.Last+1
		case m.Seq%3 == 0 && i > 0:
			m.List = m.List[1:]
		case m.Seq%3 == 1:
			m.List[i].Block++
		default:
			m.List[i].Data = []byte("forged")
		}
		e.Send(to, &m)
	})
}

func newNoEvents(e *Env) Sender { return withEvents(e, func(message.ReplicaID, message.Events) {}) }

func newTrickleEvents(e *Env) Sender {
	return withEvents(e, func(to message.ReplicaID, m message.Events) {
		m.List = m.List[:min(len(m.List), 1)]
		e.After(clock.Duration(e.Draw("late", 2)*e.Draw("late-by", 500))*clock.Millisecond, func() { e.Send(to, &m) })
	})
}

func newFalseExpiry(e *Env) Sender {
	return withEvents(e, func(to message.ReplicaID, m message.Events) {
		last := m.Last + 1 + e.anyNumber(0)
		e.Send(to, &message.Events{ID: m.ID, Seq: m.Seq, Removed: last, Last: last})
	})
}

// newDenyEvents also uses a kind of refusal that does not exist.
func newDenyEvents(e *Env) Sender {
	return withEvents(e, func(to message.ReplicaID, m message.Events) {
		e.Send(to, &message.Events{ID: m.ID, Seq: m.Seq, Refusal: message.WatchRefusal(1 + e.Draw("refusal", 4)), Reason: []byte("forged")})
	})
}

func newFalseLast(e *Env) Sender {
	return withEvents(e, func(to message.ReplicaID, m message.Events) {
		e.Send(to, &message.Events{ID: m.ID, Seq: m.Seq + 1<<20, Last: e.anyNumber(m.Last)})
	})
}

func newFalseGeneration(e *Env) Sender {
	return withEvents(e, func(to message.ReplicaID, m message.Events) {
		own, stated := reads.GenerationOf(&m)
		m.Reason = nil
		if stated && e.Draw("omit", 4) > 0 {
			lies := []uint64{0, own.Again + 1, e.anyNumber(own.Again)}
			m.Reason = reads.Generation{Again: lies[e.Draw("generation", 3)], Legacy: e.Draw("legacy", 2) == 0}.Encode()
		}
		e.Send(to, &m)
	})
}

func newFickleEvents(e *Env) Sender {
	ways := []Sender{e.Send}
	for _, b := range eventLies {
		ways = append(ways, b.New(e))
	}
	return withEvents(e, func(to message.ReplicaID, m message.Events) { ways[e.Draw("fickle", uint64(len(ways)))](to, &m) })
}

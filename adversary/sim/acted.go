package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// MarkActed returns the key of Result.Marks that counts the messages with which a user-defined behaviour has interfered.
func MarkActed(behaviour string) string { return "acted: " + behaviour }

// markActed records that a behaviour has acted, if it is user-defined.
func (w *World) markActed(name string) {
	if slices.ContainsFunc(w.behaviours, func(b liar.Behaviour) bool { return b.Name == name }) {
		w.marks[MarkActed(name)]++
	}
}

// Receive is liar.Brain.Receive, and marks a behaviour that keeps a message from its core.
func (b *brain) Receive(to, from message.ReplicaID, m message.Message) bool {
	passes := b.Brain.Receive(to, from, m)
	if !passes {
		b.w.markActed(b.w.hosts[to].liar.name)
	}
	return passes
}

// See is liar.Brain.See, and marks a behaviour that delays or drops a message on a link. The verdict does not say whose
// it is, so it counts only if all Byzantine replicas have the same behaviour.
func (b *brain) See(from, to message.ReplicaID, m message.Message) liar.Verdict {
	v := b.Brain.See(from, to, m)
	acts := v.Hold > 0 || v.Drop && !b.w.healed()
	name := b.w.sc.Byzantine[0].Behaviour
	if acts && !slices.ContainsFunc(b.w.sc.Byzantine, func(l Liar) bool { return l.Behaviour != name }) {
		b.w.markActed(name)
	}
	return v
}

package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Brain is shared by all corrupted replicas of a simulation run, which collude, see all traffic and schedule the
// network (spec M2). It can sign and send as any of them. It is not safe for concurrent use.
type Brain struct {
	envs      []*Env
	watchers  []func(from, to message.ReplicaID, m message.Message) Verdict
	receivers map[message.ReplicaID][]func(from message.ReplicaID, m message.Message) bool
	plans     map[string]func(*Env) Sender
	start     clock.Instant
	victim    *message.ReplicaID
	seen      dictionary
}

// Verdict says what the adversary does to a message before its delivery. The host enforces the fault model (spec M3):
// it limits Hold, and ignores Drop once the network has healed.
type Verdict struct {
	Drop bool
	Hold clock.Duration // delay beyond that of the link
}

// NewBrain returns a brain without corrupted replicas.
func NewBrain() *Brain {
	return &Brain{
		receivers: make(map[message.ReplicaID][]func(message.ReplicaID, message.Message) bool),
		plans:     make(map[string]func(*Env) Sender),
	}
}

// Corrupt assigns a behaviour to a replica. The host must pass all messages of the replica's core to the returned
// Sender, and must not use e for another replica.
func (b *Brain) Corrupt(e *Env, with *Behaviour) Sender {
	if len(b.envs) == 0 {
		b.start = e.Now()
	}
	e.Brain, e.core, e.original = b, new(coreState), e
	e.onReceive = func(f func(from message.ReplicaID, m message.Message) bool) {
		b.receivers[e.Self] = append(b.receivers[e.Self], f)
	}
	e.onTraffic = func(f func(from, to message.ReplicaID, m message.Message) Verdict) {
		b.watchers = append(b.watchers, f)
	}
	draw := e.Draw
	e.Draw = func(label string, n uint64) uint64 { return draw(label, max(n, 1)) } // n may have overflowed to 0
	b.envs = append(b.envs, e)
	lie := showingBodies(e, with)
	return func(to message.ReplicaID, m message.Message) {
		e.track(m)
		lie(to, m)
	}
}

// Receive must be called by the host with each message for the corrupted replica to, before the replica's core gets it.
// It reports whether to pass the message on to the core.
func (b *Brain) Receive(to, from message.ReplicaID, m message.Message) bool {
	pass := true
	for _, f := range b.receivers[to] {
		pass = !f(from, m) && pass
	}
	return pass
}

// Watches reports whether any behaviour watches the traffic. If not, the host need not call See.
func (b *Brain) Watches() bool { return len(b.watchers) > 0 }

// See must be called by the host with each message before its delivery. The message is dropped if any watcher drops it,
// else delayed by the longest Hold.
func (b *Brain) See(from, to message.ReplicaID, m message.Message) Verdict {
	var v Verdict
	for _, f := range b.watchers {
		w := f(from, to, m)
		v.Drop, v.Hold = v.Drop || w.Drop, max(v.Hold, w.Hold)
	}
	return v
}

// Liars returns the corrupted replicas in the order of their corruption. The caller must not change the slice.
func (b *Brain) Liars() []*Env { return b.envs }

// As returns the Env of a corrupted replica, to sign and send in its name, or nil if the replica is correct.
func (b *Brain) As(id message.ReplicaID) *Env {
	for _, e := range b.envs {
		if e.Self == id {
			return e
		}
	}
	return nil
}

// victimOf returns the correct replica that all Byzantine replicas attack. The first call draws it.
func (b *Brain) victimOf(e *Env) message.ReplicaID {
	if b.victim == nil {
		correct := b.correct()
		b.victim = &correct[e.Draw("victim", uint64(len(correct)))]
	}
	return *b.victim
}

// correct returns the correct replicas, or all replicas if every one is corrupted.
func (b *Brain) correct() []message.ReplicaID {
	var all, correct []message.ReplicaID
	for i, m := 0, b.envs[0].Members(); i < m.Len(); i++ {
		id := m.At(i).ID
		all = append(all, id)
		if b.As(id) == nil {
			correct = append(correct, id)
		}
	}
	if len(correct) == 0 {
		return all
	}
	return correct
}

package liar

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Env gives a behaviour access to the corrupted replica's links and key, to time and to randomness. A host fills in all
// exported fields except Brain and passes the Env to Brain.Corrupt, once per replica for the whole run, including
// restarts. Its functions are called only by the goroutine that calls the Sender.
//
// IDs that belong to no member are clients, and the host chooses them. A Sender also gets the REPLYs to clients, and
// OnReceive gets their REQUESTS.
type Env struct {
	Self  message.ReplicaID
	Door  *message.Door  // the message validator of correct replicas, which the host replaces when the members change
	Key   message.Signer // the corrupted key, for signatures that Sign cannot make
	Now   func() clock.Instant
	Send  func(to message.ReplicaID, m message.Message)
	After func(d clock.Duration, f func())
	Draw  func(label string, n uint64) uint64 // in [0, n)
	Brain *Brain                              // set before New is called

	// Interval is the cluster's checkpoint interval, and Invent returns the key of the i-th client that the replica
	// invents. A host may leave both zero, which weakens omit and the behaviours in Stalling and Misleading.
	Interval message.Seq
	Invent   func(i int) message.Signer
	// Retired returns the stolen key of a member that has been removed. A host may leave it nil.
	Retired func(id message.ReplicaID) message.Signer
	// ClientKey returns the key of a client. A host may leave it nil, and false answers then have invalid signatures.
	ClientKey func(id message.ReplicaID) message.PublicKey

	onReceive func(f func(from message.ReplicaID, m message.Message) bool)
	onTraffic func(f func(from, to message.ReplicaID, m message.Message) Verdict)
	core      *coreState
	original  *Env // the one that the host has filled in; combinators pass on copies
}

// coreState is the last known state of the honest core.
type coreState struct {
	message.Status
	voted message.View // view of its newest PREPARE
	base  message.Seq  // base of its newest PREPARE
}

// Sender gets each message that the replica's honest core would send, and sends whatever the behaviour chooses instead.
// Messages are shared, so it must copy a message before changing it.
type Sender func(to message.ReplicaID, m message.Message)

// insteadOf returns a Sender that passes the core's messages of one type to f, and sends all others unchanged.
func insteadOf[M message.Message](e *Env, f func(to message.ReplicaID, m M)) Sender {
	return func(to message.ReplicaID, m message.Message) {
		if typed, ok := m.(M); ok {
			f(to, typed)
			return
		}
		e.Send(to, m)
	}
}

// alongWith returns a Sender that sends all messages unchanged, and calls f after each one of a type.
func alongWith[M message.Message](e *Env, f func(to message.ReplicaID, m M)) Sender {
	return insteadOf(e, func(to message.ReplicaID, m M) {
		e.Send(to, m)
		f(to, m)
	})
}

// door returns the current validator. The Door of a copy stays that of the first epoch.
func (e *Env) door() *message.Door { return cmp.Or(e.original, e).Door }

// Members returns the cluster's current members.
func (e *Env) Members() *message.Members { return e.door().Members() }

// Root returns the point at which the epoch begins.
func (e *Env) Root() message.Point { return e.door().Epochs().Root() }

// Sign signs m in place with the corrupted key.
func (e *Env) Sign(m message.Signed) {
	if _, err := e.Door.Sign(e.Key, e.Self, m); err != nil {
		panic(err)
	}
}

// signed signs m and returns it.
func (e *Env) signed(m message.Signed) message.Message {
	e.Sign(m)
	return m
}

// OnReceive calls f with each message that reaches the corrupted replica, before its own core gets it. If any such f
// returns true, the core does not get the message. The validator has not checked these messages.
func (e *Env) OnReceive(f func(from message.ReplicaID, m message.Message) bool) { e.onReceive(f) }

// onRequests calls f with each batch of requests from a client, which the core also gets. It leaves out those from
// members, because Byzantine replicas would forward each other's messages endlessly.
func (e *Env) onRequests(f func(from message.ReplicaID, r *message.Requests)) {
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		if r, ok := m.(*message.Requests); ok && len(r.List) > 0 && !e.member(from) {
			f(from, r)
		}
		return false
	})
}

// Watch calls f with each message between members before its delivery, whoever sends it. Only simulations can do this:
// with real processes f is never called. f must not change m.
func (e *Env) Watch(f func(from, to message.ReplicaID, m message.Message) Verdict) { e.onTraffic(f) }

// Elapsed returns the time since the first replica was corrupted.
func (e *Env) Elapsed() clock.Duration { return e.Now().Sub(e.Brain.start) }

// Core returns the last known state of the replica's honest core, taken from the messages that it sends: its views, tip
// and decisions.
func (e *Env) Core() message.Status { return e.core.Status }

// Leads reports whether the replica is the primary of its core's current view.
func (e *Env) Leads() bool { return e.Members().Primary(e.core.Entered) == e.Self }

// Broadcast sends m to all other members.
func (e *Env) Broadcast(m message.Message) { e.each(func(to message.ReplicaID) { e.Send(to, m) }) }

// each calls f for each other member.
func (e *Env) each(f func(to message.ReplicaID)) {
	for i := range e.Members().Len() {
		if id := e.Members().At(i).ID; id != e.Self {
			f(id)
		}
	}
}

// track updates the state of the core from a message that it sends.
func (e *Env) track(m message.Message) {
	at := e.core
	if epoch := e.Members().Epoch(); epoch > at.Epoch {
		*at = coreState{Epoch: epoch}
	}
	switch m := m.(type) {
	case *message.Status:
		at.Status = *m
	case *message.Prepare:
		at.Entered, at.Target = max(at.Entered, m.View), max(at.Target, m.View)
		at.voted, at.base, at.Tip = m.View, m.Base, m.Seq
	case *message.ViewChange:
		at.Target = max(at.Target, m.View)
	case *message.NewView:
		at.Entered, at.Target = max(at.Entered, m.View), max(at.Target, m.View)
	}
}

// base returns the base with which the core votes in a view, or 0 if it is unknown.
func (e *Env) base(v message.View) message.Seq {
	if e.core.voted == v {
		return e.core.base
	}
	return 0
}

// member reports whether an id belongs to a member and not to a client.
func (e *Env) member(id message.ReplicaID) bool { return e.Members().Index(id) >= 0 }

// victim draws another replica.
func (e *Env) victim() message.ReplicaID {
	i := int(e.Draw("victim", uint64(e.Members().Len()-1)))
	if i >= e.Members().Index(e.Self) {
		i++
	}
	return e.Members().At(i % e.Members().Len()).ID
}

// upper reports whether a replica belongs to the upper half, by id. Behaviours that treat two halves differently
// deceive this one.
func (e *Env) upper(to message.ReplicaID) bool {
	return e.Members().Index(to) >= e.Members().Len()/2
}

// randomDigest returns a digest that belongs to no block.
func (e *Env) randomDigest() (d message.Digest) {
	for i := range d {
		d[i] = byte(e.Draw("garbage", 256))
	}
	return d
}

// anyNumber draws a number: small, close to n, or huge.
func (e *Env) anyNumber(n uint64) uint64 {
	switch e.Draw("far", 4) {
	case 0:
		return e.Draw("near", n+1)
	case 1:
		return n + e.Draw("above", 64)
	case 2:
		return 1<<62 - 1 - e.Draw("top", 4)
	}
	return n + 1<<e.Draw("bits", 61)
}

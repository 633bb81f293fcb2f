package liar

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Repliers lists the behaviours of a replica that votes correctly and fails the clients that have chosen it as a
// replier (spec H3). They have an effect only if clients state preferences.
var Repliers = []Behaviour{
	{"no-replies", "sends clients no replies; breaks clients that wait for the repliers that they have chosen", "spec H3", newNoReplies},
	{"late-replies", "sends clients its replies late; breaks clients that keep a replier as long as it answers", "spec H3", newLateReplies},
	{"fickle-replies", "replies correctly until it is trusted, and then drops, delays or forges some replies; breaks clients that choose only once", "spec H3", newFickleReplies},
}

// withReplies returns a Sender that passes replies to send, and sends all other messages.
func withReplies(e *Env, send Sender) Sender {
	return func(to message.ReplicaID, m message.Message) {
		if m.Kind() == message.KindReply {
			send(to, m)
		} else {
			e.Send(to, m)
		}
	}
}

func newNoReplies(e *Env) Sender { return withReplies(e, func(message.ReplicaID, message.Message) {}) }

// lateReplies delays each reply by d.
func lateReplies(d clock.Duration) func(*Env) Sender {
	return func(e *Env) Sender {
		return withReplies(e, func(to message.ReplicaID, m message.Message) { e.After(d, func() { e.Send(to, m) }) })
	}
}

// newLateReplies draws its delay once. It may be shorter or longer than the clients' grace period.
func newLateReplies(e *Env) Sender {
	return lateReplies(clock.Duration(10+e.Draw("late-by", 200)) * clock.Millisecond)(e)
}

func newFickleReplies(e *Env) Sender {
	const trusted = 8 // replies to a client
	sent := make(map[message.ReplicaID]int)
	ways := []Sender{e.Send, newNoReplies(e), newLateReplies(e), forgeReplies(e)}
	return withReplies(e, func(to message.ReplicaID, m message.Message) {
		sent[to]++
		if sent[to] <= trusted {
			e.Send(to, m)
			return
		}
		ways[e.Draw("fickle", uint64(len(ways)))](to, m)
	})
}

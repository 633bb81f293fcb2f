package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// liarCore is a Byzantine replica: a correct core whose outgoing messages pass through a behaviour that may change
// them.
type liarCore struct {
	name string
	env  *liar.Env
	lie  liar.Sender

	forgeries
	genuine message.Message // the last message of its core to a replica
}

// brain coordinates all Byzantine replicas of a run, which collude within the limits of the fault model.
type brain struct {
	*liar.Brain
	w *World
}

// These are the maximum delays that Byzantine replicas can add to a message before and after Heal. After Heal the delay
// counts toward the synchrony bound.
const (
	holdMax       = 2 * clock.Second
	holdMaxHealed = 10 * clock.Millisecond
)

// onMessage shows the Byzantine replicas a message on any link. It returns the delay that they add, and whether they
// drop the message.
func (b *brain) onMessage(from, to int, m message.Message) (hold clock.Duration, drop bool) {
	if b == nil || !b.Watches() {
		return 0, false
	}
	v := b.See(b.w.idOf(from), b.w.idOf(to), m)
	if b.w.healed() {
		return max(min(v.Hold, holdMaxHealed), 0), false
	}
	return max(min(v.Hold, holdMax), 0), v.Drop
}

// idOf returns the id by which behaviours refer to a link endpoint. Ids from n on are clients.
func (w *World) idOf(end int) message.ReplicaID {
	if end < len(w.hosts) {
		return w.hosts[end].id
	}
	return message.ReplicaID(w.sc.Replicas + end - len(w.hosts))
}

// WithBehaviours adds user-defined Byzantine behaviours that scenarios can refer to by name.
func WithBehaviours(own ...liar.Behaviour) Option {
	return func(w *World) { w.behaviours = append(w.behaviours, own...) }
}

// behaviour finds a behaviour by its name in a scenario.
func (w *World) behaviour(name string) (*liar.Behaviour, error) {
	for i := range w.behaviours {
		if w.behaviours[i].Name == name {
			return &w.behaviours[i], nil
		}
	}
	return liar.Parse(name)
}

// firstInventedKey lies above the keys of floods.
const firstInventedKey = 2_000_000

// assignBehaviours gives each Byzantine replica its behaviour.
func (w *World) assignBehaviours(src Source, ring *cryptotest.Ring) {
	if len(w.sc.Byzantine) == 0 {
		return
	}
	w.brain, w.corruptKeys = &brain{liar.NewBrain(), w}, map[message.PublicKey]bool{}
	for i, l := range w.sc.Byzantine {
		b, err := w.behaviour(l.Behaviour)
		if err != nil {
			panic(err) // the scenario has been validated
		}
		h, src := w.hosts[l.Replica], split(src, 3, uint64(i))
		w.corruptKeys[h.signer.Public()] = true
		h.liar = &liarCore{name: l.Behaviour, env: &liar.Env{
			Self: h.id, Door: w.validator, Key: h.signer, After: w.after, Draw: src.Draw,
			Now:  func() clock.Instant { return w.now },
			Send: h.forge, Interval: message.Seq(w.sc.Interval),
			Retired:   func(id message.ReplicaID) message.Signer { return w.hosts[id].signer },
			ClientKey: w.readerKey,
			Invent: func(k int) message.Signer {
				key := ring.Signer(firstInventedKey*(i+1) + k)
				w.corruptKeys[key.Public()] = true
				return key
			},
		}}
		h.liar.lie = w.brain.Corrupt(h.liar.env, b)
		if w.watched() {
			h.liar.lie = h.liar.noting(h.liar.lie)
		}
	}
}

// forge sends a message that a Byzantine behaviour created to a replica or a client.
func (h *host) forge(to message.ReplicaID, m message.Message) {
	w := h.w
	w.oracle.recordSent(m)
	if w.watched() {
		defer h.liar.judge(m)()
	}
	if r, ok := m.(*message.Requests); ok && int(to) < w.sc.Replicas && h.own(r) && h.src.Draw("direct", 2) == 1 {
		x := w.hosts[to] // it treats the requests as a client's and replies on the client link
		w.links.send(h.at, x.at, r, action{run: func() {
			if x.core != nil {
				x.onClientRequests(h.signer.Public(), r)
			}
		}})
	} else if int(to) < w.sc.Replicas {
		h.putOnLinks(to, &packet{from: h.id, msg: m, forged: m != h.liar.genuine})
	} else if i := int(to) - w.sc.Replicas; i < len(w.clients) {
		switch m := m.(type) {
		case *message.Reply:
			h.replyTo(w.clients[i], m)
		case *message.Answers, *message.Events:
			h.forgeAnswers(w.clients[i], m)
		case *message.EpochStatus:
			h.forgeEpoch(w.clients[i], m)
		case *message.Replies: // simulated clients take one reply at a time
			for k := range m.List {
				h.replyTo(w.clients[i], &m.List[k])
			}
		}
	}
}

// own reports whether all requests are signed with the replica's own key.
func (h *host) own(r *message.Requests) bool {
	return !slices.ContainsFunc(r.List, func(q message.Request) bool { return q.Client != h.signer.Public() })
}

// passesLiar shows an incoming message to the replica's Byzantine behaviour, if it has one, and reports whether the
// core also receives it.
func (h *host) passesLiar(from message.ReplicaID, m message.Message) bool {
	return h.liar == nil || h.w.brain.Receive(h.id, from, m)
}

// readerKey returns the key of a client, or of a Byzantine replica that reads as one.
func (w *World) readerKey(id message.ReplicaID) message.PublicKey {
	if int(id) < w.sc.Replicas {
		return w.hosts[id].signer.Public()
	}
	return w.clients[int(id)-w.sc.Replicas].key
}

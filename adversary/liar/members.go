package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Changing lists the behaviours that attack changes of members (spec G2, G5, G8, G11). They have an effect only if the
// members change.
var Changing = []Behaviour{
	{"meddle", "votes, suspects and claims to be mute as an observer; breaks replicas that count members and not voters", "A63", newMeddle},
	{"old-epoch", "replays the messages of earlier epochs; breaks replicas that take an old vote or NEW-VIEW for a new one", "A63", newOldEpoch},
	{"overrun", "as primary, proposes a block above the end of its epoch; breaks replicas that let two epochs decide one block", "A63", newOverrun},
	{"false-epoch", "announces epochs with forged certificates; breaks replicas and clients that do not verify them", "A63", newFalseEpoch},
}

// newMeddle acts like a voter while it has no power. It signs a copy of each vote that it receives, suspects the
// primary, and claims to be mute (spec G2).
func newMeddle(e *Env) Sender {
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		if e.Members().Votes(e.Self) || e.Brain.As(from) != nil {
			return false
		}
		switch m := m.(type) {
		case *message.Prepare:
			e.Send(from, e.signed(new(*m)))
		case *message.Commit:
			e.Send(from, e.signed(new(*m)))
		case *message.Checkpoint:
			e.Send(from, e.signed(new(*m)))
		}
		return false
	})
	return func(to message.ReplicaID, m message.Message) {
		if s, ok := m.(*message.Status); ok && !e.Members().Votes(e.Self) {
			mute := *s
			mute.Mute, m = true, &mute
			e.Send(to, e.signed(&message.Suspect{Epoch: s.Epoch, View: s.Target}))
			e.Send(to, new(e.emptyReport(s.Target+1)))
		}
		e.Send(to, m)
	}
}

// oldEpochMost is the number of messages that newOldEpoch keeps of each kind.
const oldEpochMost = 4

// newOldEpoch keeps the last messages of each kind that it sends or receives in an epoch, and sends them along with its
// messages in later epochs (spec G8).
func newOldEpoch(e *Env) Sender {
	var (
		epoch message.Epoch
		last  [message.KindCount][]message.Message
		old   []message.Message
	)
	keep := func(m message.Message) {
		if now := e.Members().Epoch(); now > epoch {
			epoch, old = now, append(old, slices.Concat(last[:]...)...)
			clear(last[:])
		}
		if list := last[m.Kind()]; !slices.Contains(list, m) {
			last[m.Kind()] = append(list[max(0, len(list)+1-oldEpochMost):], m)
		}
	}
	e.OnReceive(func(_ message.ReplicaID, m message.Message) bool {
		if _, vote := m.(message.Signed); !vote || m.Kind() == message.KindNewView { // a vote counts only on its signer's link
			keep(m)
		}
		return false
	})
	return func(to message.ReplicaID, m message.Message) {
		keep(m)
		if len(old) > 0 && e.member(to) && e.Draw("replay", 2) == 0 {
			e.Send(to, old[e.Draw("old", uint64(len(old)))])
		}
		e.Send(to, m)
	}
}

// newOverrun proposes one more block when its core signs the last checkpoint of an epoch, and keeps that CHECKPOINT to
// itself so that the epoch lasts longer (spec G5).
func newOverrun(e *Env) Sender {
	b := newHistory(e)
	return func(to message.ReplicaID, m message.Message) {
		b.record(m)
		c, ok := m.(*message.Checkpoint)
		if !ok || c.Members == e.Members().Digest() || !e.Leads() || b.body == nil {
			e.Send(to, m)
			return
		}
		h := message.Header{Epoch: c.Epoch, View: e.core.Entered, Seq: c.Seq + 1, PayloadKind: message.PayloadBatch}
		h.SetPayload(b.body)
		e.proposeTo(to, e.base(h.View), message.Body{Parent: c.Chain, Header: h, Raw: b.body})
	}
}

// newFalseEpoch turns each of its CHECKPOINTs into a certificate that makes it the only voter, and gives the real
// certificates other members (spec G6, G11).
func newFalseEpoch(e *Env) Sender {
	alone := []message.Member{{ID: e.Self, Key: e.Key.Public(), Power: 1}}
	return func(to message.ReplicaID, m message.Message) {
		switch m := m.(type) {
		case *message.Checkpoint:
			next, _ := message.NewMembers(m.Epoch+1, alone)
			c := *m
			c.Members = next.Digest()
			e.Sign(&c)
			stable := message.CheckpointCert{CheckpointBody: c.CheckpointBody, Votes: []message.CertVote{{Signer: e.Self, Seq: c.Seq, Sig: c.Sig}}}
			e.Send(to, &message.EpochStatus{Epoch: m.Epoch + 1, Cert: &message.EpochCert{Stable: stable, Members: alone}})
		case *message.EpochStatus:
			if m.Cert != nil {
				e.Send(to, &message.EpochStatus{Epoch: m.Epoch, Cert: &message.EpochCert{Stable: m.Cert.Stable, Members: alone}})
				return
			}
		}
		e.Send(to, m)
	}
}

package liar

import "github.com/twothirds-bft/twothirds/pbft/message"

// omitting lists the behaviours that only leave messages out, and aim at no particular rule.
var omitting = []Behaviour{
	{"omit", "withholds random kinds of messages in a regular pattern; breaks replicas that take progress as proof that every step has happened", "spec C5", newOmit},
}

// omission says which messages of one kind are left out. The zero value leaves out none.
//
// Random losses are soon repaired by a retransmission. An omission instead hits every copy of the same message, so that
// some step of the protocol never happens while the cluster goes on.
type omission struct {
	period, phase uint64 // it applies to the positions that leave this remainder
	upperOnly     bool   // it spares the lower half of the members
	deaf          bool   // the replica also ignores these messages, so that it cannot pass them on in a certificate
}

func drawOmission(e *Env) omission {
	if e.Draw("omitted", 4) != 1 {
		return omission{}
	}
	period := [...]uint64{1, 2, 2, 2, 3, 4}[e.Draw("period", 6)]
	return omission{period: period, phase: e.Draw("phase", period), upperOnly: e.Draw("half", 4) == 1, deaf: e.Draw("deaf", 2) == 1}
}

// newOmit draws an omission for each kind of message when it first meets that kind.
func newOmit(e *Env) Sender {
	drawn := make(map[message.Kind]omission)
	omits := func(peer message.ReplicaID, m message.Message, received bool) bool {
		o, ok := drawn[m.Kind()]
		if !ok {
			o = drawOmission(e)
			drawn[m.Kind()] = o
		}
		if o.period == 0 || received && !o.deaf || o.upperOnly && !e.upper(peer) {
			return false
		}
		return e.position(m)%o.period == o.phase
	}
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool { return omits(from, m, true) })
	return func(to message.ReplicaID, m message.Message) {
		if !omits(to, m, false) {
			e.Send(to, m)
		}
	}
}

// position returns the number of the block, checkpoint, view or part that a message is about. For other messages, it
// returns the replica's tip.
func (e *Env) position(m message.Message) uint64 {
	interval := max(e.Interval, 1)
	switch m := m.(type) {
	case *message.PrePrepare:
		return uint64(m.Header.Seq)
	case *message.Body:
		return uint64(m.Header.Seq)
	case *message.Piece:
		return uint64(m.Seq)
	case *message.Prepare:
		return uint64(m.Seq)
	case *message.Commit:
		return uint64(m.Seq)
	case *message.Checkpoint:
		return uint64(m.Seq / interval)
	case *message.CheckpointCert:
		return uint64(m.Seq / interval)
	case *message.Snapshot:
		return uint64(m.Seq / interval)
	case *message.Suspect:
		return uint64(m.View)
	case *message.ViewChange:
		return uint64(m.View)
	case *message.NewView:
		return uint64(m.View)
	case *message.State:
		return uint64(m.Part)
	}
	return uint64(e.core.Tip)
}

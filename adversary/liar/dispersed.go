package liar

import (
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// dispersed is a block that a corrupted primary's core sends in pieces.
type dispersed struct {
	pieces    []*message.Piece
	receivers []message.ReplicaID

	body   message.Message // while the behaviour is asked about it
	to     message.ReplicaID
	passed bool // the behaviour has sent body unchanged
}

// showingBodies starts a behaviour that sees the whole BODY for each backup, even if the core disperses it. Most
// behaviours know only bodies, and dispersal would otherwise disarm them. If the behaviour sends the body at once and
// unchanged, it is given the piece to send instead.
func showingBodies(e *Env, b *Behaviour) Sender {
	d, send := new(dispersed), e.Send
	e.Send = func(to message.ReplicaID, m message.Message) {
		if d.body != nil && m == d.body && to == d.to && !d.passed {
			d.passed = true
		} else {
			send(to, m)
		}
	}
	lie := b.New(e)
	return func(to message.ReplicaID, m message.Message) {
		if !e.disperses(m) {
			lie(to, m)
			return
		}
		p := m.(*message.Piece)
		if p.Index == 0 {
			*d = dispersed{}
		}
		if d.pieces, d.receivers = append(d.pieces, p), append(d.receivers, to); len(d.pieces) == e.Members().Len()-1 {
			d.show(lie)
			*d = dispersed{}
		}
	}
}

func (d *dispersed) show(lie Sender) {
	var frame []byte
	for _, p := range d.pieces {
		frame = append(frame, p.Data...) // the code is systematic (spec P1)
	}
	body, err := wire.Decode(frame[:min(int(d.pieces[0].Size), len(frame))])
	for i, to := range d.receivers {
		if d.body, d.to, d.passed = body, to, err != nil; !d.passed {
			lie(to, body)
		}
		d.body = nil
		if d.passed {
			lie(to, d.pieces[i])
		}
	}
}

package host

import (
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// proposal is a block that the engine disperses as the primary.
type proposal struct {
	pieces    []*message.Piece
	receivers []message.ReplicaID

	body   message.Message // while the behaviour is asked about it
	to     message.ReplicaID
	passed bool // the behaviour has sent body unchanged
}

// disperse collects the pieces of the engine's proposal, and shows the behaviour the whole BODY for each backup. Most
// behaviours know only bodies, and dispersal would otherwise disarm them. If the behaviour sends the body at once and
// unchanged, it is given the piece to send instead.
func (l *Liar) disperse(to message.ReplicaID, m *message.Piece) {
	p := &l.proposal
	if m.Index == 0 {
		*p = proposal{}
	}
	if p.pieces, p.receivers = append(p.pieces, m), append(p.receivers, to); len(p.pieces) < l.door.Members().Len()-1 {
		return
	}
	defer func() { *p = proposal{} }()
	var frame []byte
	for _, piece := range p.pieces {
		frame = append(frame, piece.Data...) // the code is systematic (spec P1)
	}
	for i, to := range p.receivers {
		p.body, _ = wire.Decode(frame[:min(int(m.Size), len(frame))])
		if p.to, p.passed = to, p.body == nil; !p.passed {
			l.sender(to, p.body)
		}
		if p.body = nil; p.passed {
			l.sender(to, p.pieces[i])
		}
	}
}

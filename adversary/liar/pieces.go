package liar

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Dispersing lists the behaviours that attack the dispersal of blocks (spec P3). They are meant for clusters whose
// primary sends its blocks in pieces.
var Dispersing = []Behaviour{
	{"lying-relays", "forwards false pieces with valid paths; breaks replicas that decode pieces of different roots", "spec P3", newLyingRelay},
	{"invalid-pieces", "disperses pieces that form no code word; breaks replicas that pull every body and keep the primary", "spec P3", newInvalidPieces},
	{"many-roots", "gives each backup a piece with another root; breaks replicas that blame the primary only after decoding", "spec P3", newManyRoots},
	{"few-pieces", "sends one piece less than the backups need; breaks replicas that wait for pieces and never pull", "spec P3", newFewPieces},
	{"in-pieces", "disperses the bodies that a preceding behaviour has altered; breaks replicas that trust what they decode", "spec P3", newInPieces},
	{"silent-relays", "forwards no pieces; breaks codes that need more pieces than the correct backups have", "spec P1", newSilentRelay},
	{"repeated-pieces", "repeats its pieces, old ones and those of others; breaks replicas that count or forward every piece", "spec P3", newRepeatedPieces},
	{"future-pieces", "also forwards its pieces as those of later blocks, views and epochs; breaks replicas that keep every piece", "spec P4", newFuturePieces},
	{"oversize-pieces", "forwards pieces of larger bodies than were proposed; breaks replicas that limit only the number of pieces", "spec P4", newOversizePieces},
}

// withPieces returns a Sender that passes to f the pieces that the replica sends as the primary, or else those that it
// forwards. It sends all other messages unchanged.
func withPieces(e *Env, asPrimary bool, f func(to message.ReplicaID, p *message.Piece)) Sender {
	return func(to message.ReplicaID, m message.Message) {
		if p, ok := m.(*message.Piece); ok && p.Epoch == e.Members().Epoch() && asPrimary == (e.Members().Primary(p.View) == e.Self) {
			f(to, p)
		} else {
			e.Send(to, m)
		}
	}
}

// spoiled returns a copy of a piece with other data, which its root does not cover yet.
func spoiled(p *message.Piece) *message.Piece {
	q := *p
	if q.Data = bytes.Clone(p.Data); len(q.Data) > 0 {
		q.Data[len(q.Data)/2] ^= byte(1 + p.Index%255)
	}
	return &q
}

// sendWithOwnRoot sends a false piece that passes validation.
func (e *Env) sendWithOwnRoot(to message.ReplicaID, p *message.Piece) {
	q, list := spoiled(p), make([]*message.Piece, max(e.Members().Len()-1, 1))
	for i := range list {
		list[i] = new(message.Piece)
	}
	list[p.Index%uint32(len(list))] = q
	message.SealPieces(list)
	e.Send(to, q)
}

func newLyingRelay(e *Env) Sender { return withPieces(e, false, e.sendWithOwnRoot) }

func newManyRoots(e *Env) Sender { return withPieces(e, true, e.sendWithOwnRoot) }

// disperses reports whether m is a piece that the replica sends as the primary.
func (e *Env) disperses(m message.Message) bool {
	p, ok := m.(*message.Piece)
	return ok && p.Epoch == e.Members().Epoch() && e.Members().Primary(p.View) == e.Self
}

// withAllPieces is like withPieces for the primary, but holds a block's pieces until it has all, because a new root must
// cover them.
func withAllPieces(e *Env, f func(receivers []message.ReplicaID, list []*message.Piece)) Sender {
	var (
		list      []*message.Piece
		receivers []message.ReplicaID
	)
	return withPieces(e, true, func(to message.ReplicaID, p *message.Piece) {
		if len(list) > 0 && list[0].Root != p.Root { // a preceding behaviour has withheld or changed some
			for i := range list {
				e.Send(receivers[i], list[i])
			}
			list, receivers = nil, nil
		}
		list = append(list, p)
		receivers = append(receivers, to)
		if len(list) == e.Members().Len()-1 {
			f(receivers, list)
			list, receivers = nil, nil
		}
	})
}

func newInvalidPieces(e *Env) Sender {
	return withAllPieces(e, func(receivers []message.ReplicaID, list []*message.Piece) {
		for i := range list {
			list[i] = spoiled(list[i])
		}
		message.SealPieces(list)
		for i := range list {
			e.Send(receivers[i], list[i])
		}
	})
}

func newFewPieces(e *Env) Sender {
	return withPieces(e, true, func(to message.ReplicaID, p *message.Piece) {
		if int(p.Index) < dispersal.CodeOf(e.Members(), p.View).Needed-1 {
			e.Send(to, p)
		}
	})
}

// newInPieces is meant to follow a behaviour that alters bodies, which would otherwise send them whole.
func newInPieces(e *Env) Sender {
	return func(to message.ReplicaID, m message.Message) {
		if b, ok := m.(*message.Body); ok {
			for _, s := range dispersal.Split(e.Members(), b) {
				if s.To[0] == to {
					m = s.Piece
				}
			}
		}
		e.Send(to, m)
	}
}

func newSilentRelay(e *Env) Sender {
	return withPieces(e, false, func(message.ReplicaID, *message.Piece) {})
}

// newRepeatedPieces delays its own pieces, so that those of others can take their place.
func newRepeatedPieces(e *Env) Sender {
	var heard []*message.Piece
	e.OnReceive(func(from message.ReplicaID, m message.Message) bool {
		if p, ok := m.(*message.Piece); ok && e.Brain.As(from) == nil {
			heard = append(heard[max(len(heard)-15, 0):], p)
			if e.Members().Primary(p.View) != from {
				e.Broadcast(p)
			}
		}
		return false
	})
	return func(to message.ReplicaID, m message.Message) {
		if _, ok := m.(*message.Piece); !ok {
			e.Send(to, m)
			return
		}
		for range 2 {
			e.After(clock.Duration(e.Draw("repeat", 20))*clock.Millisecond, func() { e.Send(to, m) })
		}
		if len(heard) > 0 {
			e.Send(to, heard[e.Draw("old", uint64(len(heard)))])
		}
	}
}

// newFuturePieces changes the fields that the root does not cover.
func newFuturePieces(e *Env) Sender {
	return withPieces(e, false, func(to message.ReplicaID, p *message.Piece) {
		q := *p
		switch e.Draw("field", 4) {
		case 0:
			q.Seq++
		case 1:
			q.Seq = message.Seq(e.anyNumber(uint64(p.Seq)))
		case 2:
			q.View += message.View(1 + e.Draw("view", uint64(e.Members().Len())))
		default:
			q.Epoch++
		}
		e.Send(to, &q)
		e.Send(to, p)
	})
}

// newOversizePieces overstates the size of each body by a byte. It also sends one victim pieces of the largest bodies
// for the next blocks, but rarely, because they take long to verify.
func newOversizePieces(e *Env) Sender {
	const blocks, pause = 8, 256
	var next message.Seq
	return withPieces(e, false, func(to message.ReplicaID, p *message.Piece) {
		q := *p
		q.Size++
		e.Send(to, &q)
		if p.Seq < next || to != e.Brain.victimOf(e) {
			return
		}
		next = p.Seq + pause
		body := message.Body{Header: message.Header{Epoch: p.Epoch, View: p.View}, Raw: make([]byte, e.Door.Limits().PayloadBytes)}
		for _, s := range dispersal.Split(e.Members(), &body) {
			for i := message.Seq(1); i <= blocks && s.To[0] == e.Self; i++ {
				large := *s.Piece
				large.Seq = p.Seq + i
				e.Send(to, &large)
			}
		}
	})
}

package liar

import (
	"bytes"

	"github.com/twothirds-bft/twothirds/internal/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Dispersing lists the behaviours that attack the dispersal of blocks (spec P3). They have an effect only while the
// primary sends its blocks in pieces.
var Dispersing = []Behaviour{
	{"lying-relays", "forwards false pieces with valid paths; breaks replicas that decode pieces of different roots", "spec P3", newLyingRelay},
	{"invalid-pieces", "disperses pieces that form no code word; breaks replicas that pull every body and keep the primary", "spec P3", newInvalidPieces},
	{"many-roots", "gives each backup a piece with another root; breaks replicas that blame the primary only after decoding", "spec P3", newManyRoots},
	{"few-pieces", "sends one piece less than the backups need; breaks replicas that wait for pieces and never pull", "spec P3", newFewPieces},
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

// newInvalidPieces holds a block's pieces until it has all, because the new root must cover them.
func newInvalidPieces(e *Env) Sender {
	var (
		list      []*message.Piece
		receivers []message.ReplicaID
	)
	return withPieces(e, true, func(to message.ReplicaID, p *message.Piece) {
		if len(list) > 0 && list[0].Root != p.Root {
			list, receivers = nil, nil
		}
		if list, receivers = append(list, spoiled(p)), append(receivers, to); len(list) == e.Members().Len()-1 {
			message.SealPieces(list)
			for i, q := range list {
				e.Send(receivers[i], q)
			}
			list, receivers = nil, nil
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

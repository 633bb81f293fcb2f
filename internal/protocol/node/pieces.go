package node

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
)

// Pieces returns the pieces to forward and the bodies to decode. The driver calls it at the end of each turn, and may
// call it earlier too. Neither waits for the disk. The result of a job goes to Step, or to InvalidPieces if it is
// dispersal.ErrInvalid (spec P3).
func (n *Node) Pieces(now clock.Instant) dispersal.Work {
	n.movePieces()
	work := n.pieces.Take(n.core.WantsPiece)
	if work.Equivocated {
		m := n.core.Marks()
		n.core.InvalidPieces(now, m.Epoch, m.View) // the SUSPECT leaves with the next output
	}
	return work
}

// InvalidPieces reports a job that has failed with dispersal.ErrInvalid. It is an input of a turn, like Step.
func (n *Node) InvalidPieces(now clock.Instant, j *dispersal.Job) {
	n.core.InvalidPieces(now, j.Epoch, j.View)
}

// PieceBytes returns the size of the pieces that wait for others of their block (spec P4).
func (n *Node) PieceBytes() int { return n.pieces.Bytes() }

func (n *Node) movePieces() {
	m, members := n.core.Marks(), n.core.Members()
	w := dispersal.Window{Members: members, Self: members.Index(n.cfg.Core.Self), View: m.View, Held: min(m.Held, m.Decided)}
	w.High, w.Ahead, w.Bytes = n.core.PieceLimits()
	n.pieces.Move(w)
}

package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// PieceLimits returns the highest seq whose body this replica takes, the highest whose pieces it keeps, and the total
// size of the bodies of which it keeps one sender's pieces (spec P4).
func (c *Core) PieceLimits() (high, ahead message.Seq, bytes int) {
	return c.high(), c.piecesTo(c.low.Seq), 2 * (c.cfg.WindowBytes + c.cfg.BlockBytes)
}

// piecesTo returns the highest seq whose pieces a replica with this stable checkpoint keeps. That is an interval above
// its window, because checkpoints do not become stable everywhere at once.
func (c *Core) piecesTo(stable message.Seq) message.Seq { return stable + 3*c.cfg.Interval }

// WantsPiece reports whether the member with index i can use a piece of block s. One that lags needs its link for
// pulls. One whose statuses have stopped gets pieces as far as it would have kept them (spec P4).
func (c *Core) WantsPiece(i int, s message.Seq) bool {
	p := &c.peers[i]
	if p.heard.IsZero() || c.now.Sub(p.heard) <= c.timing.floor {
		return !p.lags && s <= c.piecesTo(max(c.low.Seq, p.status.Stable))
	}
	return s <= c.piecesTo(p.status.Stable)
}

// noteLag judges a peer's new status. Once the decisions have left its window, it gets no pieces until it is close
// again. They would leave its pulls too little of its link to gain on the others (spec P4).
func (c *Core) noteLag(p *peer) {
	k, at := c.cfg.Interval, c.decided.Seq
	p.lags = at > p.status.Decided+k/2 && (p.lags || at > p.status.Stable+2*k)
}

// InvalidPieces reports that the primary of a view has dispersed a block wrongly. Pieces are not signed, so they are no
// evidence for others. The replica suspects that primary for the rest of its view (spec P3).
func (c *Core) InvalidPieces(now clock.Instant, e message.Epoch, v message.View) {
	if !c.participates() || e != c.epoch || v != c.target || c.timing.invalidPieces {
		return
	}
	c.advanceClock(now)
	c.timing.invalidPieces = true
	c.suspect()
}

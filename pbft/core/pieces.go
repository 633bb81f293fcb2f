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

// WantsPiece reports whether the member with index i would keep a piece of block s, as far as its status shows. A
// member that lags further needs its link for pulls (spec P4).
func (c *Core) WantsPiece(i int, s message.Seq) bool {
	if p := &c.peers[i]; !p.heard.IsZero() {
		return s <= c.piecesTo(p.status.Stable)
	}
	return s <= c.piecesTo(c.low.Seq)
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

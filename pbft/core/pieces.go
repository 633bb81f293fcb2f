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
		return !p.lag.pulls && s <= c.piecesTo(max(c.low.Seq, p.status.Stable))
	}
	return s <= c.piecesTo(p.status.Stable)
}

// judgePieces stops or resumes the pieces for a peer that holds the bodies up to tip. A pulled body takes a third less
// of its link than the pieces do. Once those resume, they leave so little of the link that even a short gap takes up to
// two intervals to close (spec P4).
func (c *Core) judgePieces(l *lag, tip message.Seq) {
	switch {
	case !l.pulls:
		l.pulls = tip+c.toleratedLag() < l.decided && c.decided.Seq >= l.closingTo
	case tip >= l.decided || tip+lagBlocks >= c.decided.Seq:
		l.pulls = false
		l.closingTo = c.decided.Seq + 2*c.cfg.Interval
	}
}

// toleratedLag returns by how many blocks a peer may lag and still get pieces. Release 0.4, which cannot run
// BudgetLevel, reports the last block that it has accepted. That may be an interval below the last that it holds.
func (c *Core) toleratedLag() message.Seq {
	if c.sessions.Level() < message.BudgetLevel {
		return c.cfg.Interval
	}
	return lagBlocks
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

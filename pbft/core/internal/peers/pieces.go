package peers

import "github.com/twothirds-bft/twothirds/pbft/message"

// LagBlocks is the longest gap that an ordinary pull closes.
const LagBlocks = 8

// PiecesTo returns the highest seq whose pieces a replica with this stable checkpoint keeps. That is an interval above
// its window, because checkpoints do not become stable everywhere at once.
func PiecesTo(stable, interval message.Seq) message.Seq { return stable + 3*interval }

// WantsPiece reports whether the member with index i can use a piece of block s. One that lags needs its link for
// pulls. One whose statuses have stopped gets pieces as far as it would have kept them (spec P4).
func (t *Table) WantsPiece(i int, s message.Seq) bool {
	p := &t.peers[i]
	if p.Heard.IsZero() || t.Now.Sub(p.Heard) <= t.Floor {
		return !p.lag.pulls && s <= PiecesTo(max(t.Low().Seq, p.Status.Stable), t.Interval)
	}
	return s <= PiecesTo(p.Status.Stable, t.Interval)
}

// judgePieces stops or resumes the pieces for a peer that holds the bodies up to tip. A pulled body takes a third less
// of its link than the pieces do. Once those resume, they leave so little of the link that even a short gap takes up to
// two intervals to close (spec P4).
func (t *Table) judgePieces(l *lag, tip message.Seq) {
	switch {
	case !l.pulls:
		l.pulls = tip+LagBlocks < l.decided && t.Decided().Seq >= l.closingTo
	case tip >= l.decided || tip+LagBlocks >= t.Decided().Seq:
		l.pulls = false
		l.closingTo = t.Decided().Seq + 2*t.Interval
	}
}

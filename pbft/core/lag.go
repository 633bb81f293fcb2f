package core

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// lag follows a peer that may be catching up (spec S5). It samples the peer's statuses once in each period. The peer
// lags if it lacks a block that was decided here at the previous sample, or a checkpoint that was stable.
type lag struct {
	sampled         clock.Instant
	tip             message.Seq // the peer's, at that time
	decided, stable message.Seq // this replica's

	pulls     bool        // the peer is catching up by pulls, and gets no pieces (spec P4)
	closingTo message.Seq // its pieces have resumed, and go on until this block is decided

	// These are moving sums of the blocks that the peer has got and of those that were decided, scaled by lagMemory.
	// Both are zero unless the peer lags.
	peerPace, ownPace message.Seq
}

// lagMemory is the number of samples over which paces are averaged, because pulled blocks arrive in bursts.
const lagMemory = 16

// noteLag samples a peer's new status, if a period has passed. The period allows for the two round trips by which a
// peer that pulls every block seems to be behind.
func (c *Core) noteLag(p *peer) {
	l := &p.lag
	period := c.timing.unit() + 2*p.least
	passed := c.now.Sub(l.sampled)
	if passed < period {
		return
	}
	tip := min(p.status.Tip, c.decided.Seq)
	c.judgePieces(l, tip)
	lags := tip < l.decided || p.status.Stable < l.stable
	if lags && passed < 4*period { // an absence says nothing about the peer's pace
		l.peerPace = movingSum(l.peerPace, tip-min(l.tip, tip))
		l.ownPace = movingSum(l.ownPace, c.decided.Seq-l.decided)
	} else {
		l.peerPace = 0
		l.ownPace = 0
	}
	l.sampled = c.now
	l.tip = tip
	l.decided = c.decided.Seq
	l.stable = c.low.Seq
}

func movingSum(sum, blocks message.Seq) message.Seq {
	return sum - sum/lagMemory + blocks*lagMemory
}

// needsRest reports whether the peer lags and has between a half and four thirds of the cluster's pace. A faster peer
// catches up by itself, and a slower one would not catch up in any case (spec B6).
func (l *lag) needsRest() bool {
	return 2*l.peerPace > l.ownPace && 3*l.peerPace < 4*l.ownPace
}

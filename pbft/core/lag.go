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

	// These are moving sums of the blocks that the peer has got and of those that were decided. Both are zero unless
	// the peer lags.
	peerPace, ownPace message.Seq
}

const (
	lagMemory  = 16   // timeout units over which paces are averaged, because pulled blocks arrive in bursts
	lagAbsence = 4    // timeout units without a status, after which the peer's progress says nothing about its pace
	paceScale  = 1024 // of the moving sums, against rounding
)

// lagPeriod returns the time between two samples of a peer. One that is catching up must come as close as pulls can
// take it, which is one status and two round trips behind.
func (c *Core) lagPeriod(p *peer) clock.Duration {
	if p.lag.pulls || c.decided.Seq < p.lag.closingTo {
		return c.timing.repeatInterval() + 2*p.least
	}
	return c.timing.unit() + 2*p.least
}

// noteLag samples a peer's new status, if a period has passed.
func (c *Core) noteLag(p *peer) {
	l, unit := &p.lag, c.timing.unit()
	passed := c.now.Sub(l.sampled)
	if passed < c.lagPeriod(p) {
		return
	}
	tip := min(p.status.Tip, c.decided.Seq)
	lags := l.pulls || tip < l.decided || p.status.Stable < l.stable
	c.judgePieces(l, tip)
	if lags && passed < lagAbsence*unit {
		samples := message.Seq(lagMemory * unit / max(passed, 1))
		l.peerPace = movingSum(l.peerPace, tip-min(l.tip, tip), samples)
		l.ownPace = movingSum(l.ownPace, c.decided.Seq-l.decided, samples)
	} else {
		l.peerPace = 0
		l.ownPace = 0
	}
	l.sampled = c.now
	l.tip = tip
	l.decided = c.decided.Seq
	l.stable = c.low.Seq
}

func movingSum(sum, blocks, samples message.Seq) message.Seq {
	return sum - sum/samples + blocks*paceScale
}

// needsRest reports whether the peer lags and has between a half and four thirds of the cluster's pace. A faster peer
// catches up by itself, and a slower one would not catch up in any case (spec B6).
func (l *lag) needsRest() bool {
	return 2*l.peerPace > l.ownPace && 3*l.peerPace < 4*l.ownPace
}

package peers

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
func (t *Table) lagPeriod(p *peer) clock.Duration {
	if p.lag.pulls || t.Decided().Seq < p.lag.closingTo {
		return t.RepeatInterval() + 2*p.Least
	}
	return t.unit() + 2*p.Least
}

// noteLag samples a peer's new status, if a period has passed.
func (t *Table) noteLag(p *peer) {
	l, unit := &p.lag, t.unit()
	passed := t.Now.Sub(l.sampled)
	if passed < t.lagPeriod(p) {
		return
	}
	tip := min(p.Status.Tip, t.Decided().Seq)
	lags := l.pulls || tip < l.decided || p.Status.Stable < l.stable
	t.judgePieces(l, tip)
	if lags && passed < lagAbsence*unit {
		samples := message.Seq(lagMemory * unit / max(passed, 1))
		l.peerPace = movingSum(l.peerPace, tip-min(l.tip, tip), samples)
		l.ownPace = movingSum(l.ownPace, t.Decided().Seq-l.decided, samples)
	} else {
		l.peerPace = 0
		l.ownPace = 0
	}
	l.sampled = t.Now
	l.tip = tip
	l.decided = t.Decided().Seq
	l.stable = t.Low().Seq
}

func movingSum(sum, blocks, samples message.Seq) message.Seq {
	return sum - sum/samples + blocks*paceScale
}

// needsRest reports whether the peer lags and has between a half and four thirds of the cluster's pace. A faster peer
// catches up by itself, and a slower one would not catch up in any case (spec B6).
func (l *lag) needsRest() bool {
	return 2*l.peerPace > l.ownPace && 3*l.peerPace < 4*l.ownPace
}

// VoterNeedsRest reports whether a rest would help some voter to catch up (spec B6).
func (t *Table) VoterNeedsRest() bool {
	return t.PeerPower(func(i int) bool { return t.peers[i].lag.needsRest() && !t.Silent(i) }) > 0
}

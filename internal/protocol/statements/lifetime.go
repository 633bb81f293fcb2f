package statements

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	// confirmIntervals is the least number of checkpoint intervals for which a confirmation lasts.
	confirmIntervals = 32
	// recentCaps is the least time for which a decided block counts as recent, in caps of the timeout.
	recentCaps = 4
)

// Lifetime says up to which block a member's confirmation lasts (spec F2). Validity can depend only on blocks, and a
// primary controls how fast they come. A confirmation therefore lasts for 32 intervals plus as many blocks as its
// member has recently decided. A primary that lets one lapse by proposing quickly makes the next one last longer.
type Lifetime struct {
	least        message.Seq
	span         clock.Duration
	older, newer progress // the recent blocks are those since older, which is one to two spans old
}

// progress is the last block that a member had decided at some time.
type progress struct {
	at      clock.Instant
	decided message.Seq
}

// NewLifetime returns the lifetime in a cluster with this checkpoint interval and this cap of the timeout.
func NewLifetime(interval message.Seq, timeoutCap clock.Duration) Lifetime {
	return Lifetime{least: confirmIntervals * interval, span: recentCaps * timeoutCap}
}

// Observe records the member's last decided block. It must be called regularly, also while nothing is confirmed.
func (l *Lifetime) Observe(now clock.Instant, decided message.Seq) {
	p := (progress{now, decided})
	switch {
	case l.newer.at.IsZero():
		l.older, l.newer = p, p
	case now.Sub(l.newer.at) >= l.span:
		l.older, l.newer = l.newer, p
	}
}

// Until returns the last block that may contain a confirmation of a member that has decided up to the given block.
func (l *Lifetime) Until(decided message.Seq) message.Seq {
	if l.older.at.IsZero() { // an epoch has just begun
		return decided + l.least
	}
	return decided + l.least + decided - min(l.older.decided, decided)
}

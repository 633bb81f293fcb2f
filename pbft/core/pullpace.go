package core

import (
	"math"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pullSample is how long a peer's answer to a pull took.
type pullSample struct {
	took clock.Duration
	at   clock.Instant
}

const (
	pullSampleLifetime = 10 * clock.Second
	largeBytes         = 8 << 10  // the transfer time of a smaller body or answer is hidden by jitter
	slowestRate        = 32 << 10 // bytes per second on the narrowest link over which a replica catches up
)

// noteArrival is called with every answer, since a duplicate occupies the link too.
func (c *Core) noteArrival(m *message.Blocks) {
	if size := sizeOf(m); size >= largeBytes {
		next := c.timing.timeout() + clock.Duration(size)*clock.Second/slowestRate
		c.pulls.queuedTo = latest(c.pulls.queuedTo, c.now.Add(next))
	}
}

// answersQueue reports whether large answers keep arriving, so that a late one may be waiting behind them. Repeating
// its pull would then fill the link with duplicates. Otherwise it is probably lost, however long earlier answers have
// taken, and the cluster may be waiting for this replica (spec N9).
func (c *Core) answersQueue() bool { return c.now.Before(c.pulls.queuedTo) }

// asOf returns the sampled time, or zero if the sample has expired by then.
func (s pullSample) asOf(t clock.Instant) clock.Duration {
	if t.Sub(s.at) > pullSampleLifetime {
		return 0
	}
	return s.took
}

// noteAnswerTime records that member i has answered its ordinary pull. If the last sample has delayed a repetition, the
// new one would contain that wait, and each loss would double it. The next pull is then measured afresh.
func (c *Core) noteAnswerTime(i int) {
	a, p := &c.pulls.byPeer[i], &c.peers[i]
	if a.sent != a.first && p.answerTime.asOf(a.first) > 0 {
		p.answerTime = pullSample{}
		return
	}
	p.answerTime = pullSample{c.now.Sub(a.first), c.now}
}

// notePullTime records that member i has answered a pull that was sent at the given time.
func (c *Core) notePullTime(i int, sent clock.Instant, m *message.Blocks) {
	p := &c.peers[i]
	if sizeOf(m) >= largeBytes {
		p.pulled = pullSample{max(c.now.Sub(sent)-p.least, 0), c.now}
		c.updateGrace()
	}
}

// updateGrace lengthens the timeouts of pulls if a weak quorum is slow to answer. Full links are then the cause, and
// asking others would only fill them further (spec N9).
func (c *Core) updateGrace() {
	recent := func(i int) bool { return c.now.Sub(c.peers[i].pulled.at) <= pullSampleLifetime }
	took, _ := quantile(c, c.sys.Weak(), recent, func(i int) clock.Duration { return c.peers[i].pulled.took }, descending)
	c.prefetch.grace = min(2*took, c.timing.cap)
}

// pullInterval returns how long the data above block s may be in flight before it is pulled, or pulled again. Unless
// the others have decided without this replica, that leaves time to pull before the view ends (spec N9).
func (c *Core) pullInterval(s message.Seq) clock.Duration {
	t, wait := &c.timing, c.prefetch.grace
	if n := c.ownBlock(s + 1); n != nil && n.payload == nil && n.header.PayloadSize >= largeBytes && s >= c.pulls.pushed {
		wait = max(wait, t.timeout()/2)
	}
	if most := t.timeout() / 2; wait > most {
		wait = most
		if s < c.knownDecided() && c.answersQueue() {
			wait = max(most, c.prefetch.grace)
		}
	}
	return t.repeatInterval() + wait
}

// pullsFromLog reports whether member i has an unanswered pull that begins below its stable checkpoint. It answers such a
// pull from its log, with the same blocks whatever the goal is.
func (c *Core) pullsFromLog(i int) bool {
	a := &c.pulls.byPeer[i]
	return a.open && a.want.From.Seq < c.peers[i].status.Stable
}

// answerIsComing reports whether member i is probably still sending the blocks above from out of its log. pullInterval
// follows the pace of several members, so it can be far too short for the only one that has the blocks. Each repetition
// would cost a part of this replica's ration there (spec N9).
func (c *Core) answerIsComing(i int, from message.Point) bool {
	a := &c.pulls.byPeer[i]
	if !c.pullsFromLog(i) || a.want.From != from {
		return false
	}
	longest := c.timing.timeout()
	if c.cutOff() || c.answersQueue() {
		longest = c.timing.cap
	}
	expected := min(2*c.peers[i].answerTime.asOf(a.sent), longest)
	backoff := min(a.sent.Sub(a.first), c.timing.timeout())
	return c.now.Sub(a.sent) < max(expected, backoff)
}

// notePushed records that a body has arrived from the primary, whole or in pieces. Small bodies do not queue for long.
func (c *Core) notePushed(h *message.Header) {
	if p := &c.pulls; h.Seq > p.pushed && h.Seq <= c.high() && h.PayloadSize >= largeBytes {
		p.pushed = h.Seq
		p.pushedAt = c.now
	}
}

// inFlightAbove returns the seq above which bodies are taken to be in flight, or the largest seq if none are. Bodies
// arrive in order, so while they keep coming, only those below the newest are lost. A primary can use that to keep this
// replica behind, but only within its window (spec N9).
func (c *Core) inFlightAbove() message.Seq {
	if !c.bodiesFlow() || c.weakDecided() > c.high() {
		return math.MaxUint64
	}
	return c.pulls.pushed
}

// bodiesFlow reports whether a large body has arrived unasked within a timeout.
func (c *Core) bodiesFlow() bool {
	return c.pulls.pushed != 0 && c.now.Sub(c.pulls.pushedAt) <= c.timing.timeout()
}

// arrivesUnasked reports whether the body above block s is in flight, and the others have decided without waiting for
// it. A pull would only delay the bodies behind it, which would then be pulled too.
func (c *Core) arrivesUnasked(s message.Seq) bool {
	return s >= c.inFlightAbove() && s < c.knownDecided()
}

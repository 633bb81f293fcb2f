package pulls

import (
	"math"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pullSample is how long a peer's answer to a pull took.
type pullSample struct {
	took clock.Duration
	at   clock.Instant
}

const pullSampleLifetime = 10 * clock.Second

// Arriving notes from which members an answer has begun to arrive; see Core.Arriving.
//
// While a weak quorum of backups is sending answers, a late answer is waiting behind the others, and repeating its pull
// would fill the link with duplicates. One of those backups is correct, so its answer ends. The primary does not count,
// because its proposals may never pause (spec N9).
func (c *Puller) Arriving(arriving func(message.ReplicaID) bool) {
	a := &c.prefetch
	answering := func(i int) bool {
		asked := a.pullsTo(i)[0].open || c.pulls.byPeer[i].open
		return asked && i != c.Primary(c.View()) && arriving(c.Members.At(i).ID)
	}
	a.queued = c.Power(answering) >= c.Quorums.Weak()
}

// asOf returns the sampled time, or zero if the sample has expired by then.
func (s pullSample) asOf(t clock.Instant) clock.Duration {
	if t.Sub(s.at) > pullSampleLifetime {
		return 0
	}
	return s.took
}

// noteAnswerTime records that member i has answered its ordinary pull. If the last sample has delayed a repetition, the
// new one would contain that wait, and each loss would double it. The next pull is then measured afresh.
func (c *Puller) noteAnswerTime(i int) {
	a, p := &c.pulls.byPeer[i], &c.traffic[i]
	if a.sent != a.first && p.answerTime.asOf(a.first) > 0 {
		p.answerTime = pullSample{}
		return
	}
	p.answerTime = pullSample{c.Now.Sub(a.first), c.Now}
}

// notePullTime records that member i has answered a pull that was sent at the given time.
func (c *Puller) notePullTime(i int, sent clock.Instant, m *message.Blocks) {
	p := &c.traffic[i]
	if sizeOf(m) >= peers.LargeBytes {
		p.pulled = pullSample{max(c.Now.Sub(sent)-c.peers.Of(i).Least, 0), c.Now}
		c.updateGrace()
	}
}

// updateGrace lengthens the timeouts of pulls if a weak quorum is slow to answer. Full links are then the cause, and
// asking others would only fill them further (spec N9).
func (c *Puller) updateGrace() {
	recent := func(i int) bool { return c.Now.Sub(c.traffic[i].pulled.at) <= pullSampleLifetime }
	took, _ := kernel.Quantile(c.Quorums, c.Quorums.Weak(), recent, func(i int) clock.Duration { return c.traffic[i].pulled.took }, kernel.Descending)
	c.prefetch.grace = min(2*took, c.Cap)
}

// pullInterval returns how long the data above block s may be in flight before it is pulled, or pulled again. That
// leaves time to pull before the view ends (spec N9).
func (c *Puller) pullInterval(s message.Seq) clock.Duration {
	wait := min(c.prefetch.grace, c.peers.Timeout()/2)
	if n := c.Block(s + 1); n != nil && n.Payload() == nil && n.Size() >= peers.LargeBytes && s >= c.pulls.pushed {
		wait = c.peers.Timeout() / 2
	}
	return c.peers.RepeatInterval() + wait
}

// pullsFromLog reports whether member i has an unanswered pull that begins below its stable checkpoint. It answers such a
// pull from its log, with the same blocks whatever the goal is.
func (c *Puller) pullsFromLog(i int) bool {
	a := &c.pulls.byPeer[i]
	return a.open && a.want.From.Seq < c.peers.Of(i).Status.Stable
}

// answerIsComing reports whether member i is probably still sending the blocks above from out of its log. pullInterval
// follows the pace of several members, so it can be far too short for the only one that has the blocks. Each repetition
// would cost a part of this replica's ration there (spec N9).
func (c *Puller) answerIsComing(i int, from message.Point) bool {
	a := &c.pulls.byPeer[i]
	if !c.pullsFromLog(i) || a.want.From != from {
		return false
	}
	longest := c.peers.Timeout()
	if c.peers.CutOff() {
		longest = c.Cap
	}
	expected := min(2*c.traffic[i].answerTime.asOf(a.sent), longest)
	backoff := min(a.sent.Sub(a.first), c.peers.Timeout())
	return c.Now.Sub(a.sent) < max(expected, backoff)
}

// NotePushed records that a body has arrived from the primary, whole or in pieces. Small bodies do not queue for long.
func (c *Puller) NotePushed(h *message.Header) {
	if p := &c.pulls; h.Seq > p.pushed && h.Seq <= c.High() && h.PayloadSize >= peers.LargeBytes {
		p.pushed = h.Seq
		p.pushedAt = c.Now
	}
}

// inFlightAbove returns the seq above which bodies are taken to be in flight, or the largest seq if none are. Bodies
// arrive in order, so while they keep coming, only those below the newest are lost. A primary can use that to keep this
// replica behind, but only within its window (spec N9).
func (c *Puller) inFlightAbove() message.Seq {
	if !c.bodiesFlow() || c.peers.WeakDecided() > c.High() {
		return math.MaxUint64
	}
	return c.pulls.pushed
}

// bodiesFlow reports whether a large body has arrived unasked within a timeout.
func (c *Puller) bodiesFlow() bool {
	return c.pulls.pushed != 0 && c.Now.Sub(c.pulls.pushedAt) <= c.peers.Timeout()
}

// arrivesUnasked reports whether the body above block s is in flight, and the others have decided without waiting for
// it. A pull would only delay the bodies behind it, which would then be pulled too.
func (c *Puller) arrivesUnasked(s message.Seq) bool {
	return s >= c.inFlightAbove() && s < c.peers.KnownDecided()
}

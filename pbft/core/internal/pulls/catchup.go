package pulls

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// CatchUp applies stored segments as far as the window allows, and pulls the following ranges (spec N9). It starts only
// after a pull has become due, so the missing blocks are not in flight.
func (c *Puller) CatchUp(advance func()) {
	a := &c.prefetch
	if !a.active {
		return
	}
	for c.complete() < c.High() && !c.Halted() {
		s, was := a.segmentAbove(c.complete()), c.complete()
		if s == nil {
			break
		}
		c.applyAnswer(&openPull{kind: needPeerDecided, want: message.Fetch{From: s.blocks.From}}, s.verified, advance)
		if c.complete() == was {
			a.segments = slices.Delete(a.segments, 0, 1) // the segment does not extend the decided chain
		}
	}
	if c.peers.CutOff() {
		clear(a.pulls) // a later answer would otherwise seem to have taken the whole absence
	}
	if !c.needsRanges() {
		// The bodies above a whole block only seem to be in flight if this replica gets no pieces (spec P4).
		lagging := c.complete() < c.peers.WeakDecided() && a.block > 0 && !c.peers.CutOff()
		a.active = len(a.segments) > 0 || a.awaitsAnswer(c.Now) || lagging
		if !a.active {
			a.block = 0
			a.extra = 0
		}
		return
	}
	c.pullRanges()
}

// pullRanges begins or continues prefetching.
func (c *Puller) pullRanges() {
	a := &c.prefetch
	if !a.active {
		a.active = true
		a.helped = c.Now
	}
	c.fillPullWindow()
	if a.expireRetries(c.Now) {
		c.fillPullWindow()
	}
}

// fillPullWindow asks for the missed blocks that are neither stored nor requested, as far as the window allows. A pull
// that has timed out may only be late, so its range comes after those that no member has been asked for, unless it is lost.
func (c *Puller) fillPullWindow() {
	c.pullUnrequested(clock.Instant{})
	c.pullUnrequested(c.Now)
}

// pullUnrequested asks for the ranges that nextRange finds at the given time.
func (c *Puller) pullUnrequested(at clock.Instant) {
	end := c.missedTo()
	for c.rangeFits() {
		from, to := c.prefetch.nextRange(c.complete(), c.Interval, at)
		to = min(to, end)
		if from >= to || c.hasDecidedBody(from+1) && c.hasDecidedBody(to) { // the gap ends where pieces began to arrive
			return
		}
		i := c.nextPrefetchPeer(from)
		if i < 0 {
			return
		}
		c.sendRangePull(i, &message.Fetch{From: message.Point{Seq: from}, Want: message.Point{Seq: to}, Bodies: true})
	}
}

func (c *Puller) rangeFits() bool {
	return c.prefetch.fits(max(c.cfg.AnswerBytes, c.cfg.BlockBytes), c.Now)
}

func (c *Puller) rangeTimeout() clock.Duration {
	return 2*c.peers.RepeatInterval() + c.peers.FlightTime()
}

func (c *Puller) sendRangePull(i int, m *message.Fetch) {
	q := c.prefetch.notePull(i, m.From.Seq, m.Want, c.Now, c.rangeTimeout())
	q.headers = !m.Bodies
	c.Post.Send(i, m)
	c.Stats.Fetches++
}

// noteRangeAnswer measures the time of a valid answer, if member i was asked for that range.
func (c *Puller) noteRangeAnswer(i int, m *message.Blocks) {
	ordinary := &c.pulls.byPeer[i]
	repeated := c.prefetch.repeated(i, m.From.Seq) || ordinary.open && ordinary.want.From == m.From
	waited := c.prefetch.grace > 0 && repeated
	sent := c.prefetch.noteAnswer(i, m.From.Seq)
	if sent.IsZero() {
		return
	}
	c.prefetch.notePassed(sent, c.Now)
	if !waited { // otherwise the grace would grow by its own length
		c.notePullTime(i, sent, m)
	}
	if sizeOf(m) < peers.LargeBytes && c.Now.Sub(sent) <= c.peers.FlightTime() {
		c.traffic[i].pulled = pullSample{} // nothing was queued ahead of this answer
		c.updateGrace()
	}
	c.prefetch.adapt(c.Now.Sub(sent), c.peers.FlightTime())
}

// ordinaryGap returns the number of missing blocks up to which no ranges are pulled.
func (c *Puller) ordinaryGap() message.Seq { return min(peers.LagBlocks, c.Interval) }

// complete returns the seq up to which this replica has the decided blocks with their bodies.
func (c *Puller) complete() message.Seq { return min(c.Held(), c.Decided().Seq) }

func (c *Puller) hasDecidedBody(s message.Seq) bool {
	n := c.Block(s)
	return s <= c.Decided().Seq && n != nil && n.Payload() != nil
}

// needsRanges reports whether this replica has missed enough to pull in parallel. Once that has begun, it goes on until
// nothing is missed.
func (c *Puller) needsRanges() bool {
	tolerated := c.ordinaryGap()
	if c.prefetch.block > 0 {
		tolerated = 0
	}
	return c.missedTo() > c.complete()+tolerated && !c.peers.CutOff()
}

// missedTo returns the last block that a weak quorum has decided and whose body is not in flight.
func (c *Puller) missedTo() message.Seq { return min(c.peers.WeakDecided(), c.inFlightAbove()) }

// prefetching reports whether ranges are being pulled. Other pulls of blocks would only duplicate them. They resume if
// no range arrives, because the ranges may be lost, or the members that have decided a block may all lack its body.
// Small blocks cannot be in transit for long, so the grace of a past congestion hardly counts for them.
func (c *Puller) prefetching() bool {
	if c.complete() >= c.High() {
		return false // a full window may lack a proof, which no range brings
	}
	a := &c.prefetch
	transit := clock.Duration(a.block) * clock.Second / slowestRate
	patience := 4*c.peers.Timeout() + min(a.grace, transit)
	return a.queued || a.active && c.Now.Sub(a.helped) < patience
}

// nextPrefetchPeer returns the member to ask for the decided blocks above from, or -1. It avoids the primary while a
// backup has the blocks and answers in time. The primary's links carry all proposals, so every client would wait behind
// the answers.
func (c *Puller) nextPrefetchPeer(from message.Seq) int {
	a, primary := &c.prefetch, c.Primary(c.View())
	has := func(i int) bool { return i != c.Self && c.peers.Of(i).Status.Decided > from }
	spared := false
	for i := range c.N {
		spared = spared || i != primary && has(i) && !a.timedOut(a.pullsTo(i), c.Now)
	}
	return a.nextMember(func(i int) bool {
		owes := &c.pulls.byPeer[i]
		return has(i) && !(spared && i == primary) && !(owes.open && c.Now.Before(owes.due))
	}, c.Now)
}

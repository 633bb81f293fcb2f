package pulls

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/fingerprint"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Footprint returns the number of unanswered ordinary pulls, and the bytes of prefetched blocks.
func (c *Puller) Footprint() (open, held int) {
	for i := range c.pulls.byPeer {
		open += part.Btoi(c.pulls.byPeer[i].open)
	}
	return open, c.prefetch.bytes()
}

// Clone returns an independent copy for another core.
func (c *Puller) Clone(env *part.Env, table *peers.Table) *Puller {
	d := *c
	d.Env, d.peers = env, table
	d.traffic, d.pulls.byPeer = slices.Clone(c.traffic), slices.Clone(c.pulls.byPeer)
	d.prefetch.pulls, d.prefetch.segments = slices.Clone(c.prefetch.pulls), slices.Clone(c.prefetch.segments)
	return &d
}

// Encode appends the state, for model checkers.
func (c *Puller) Encode(e *fingerprint.Encoder) {
	if !e.Time {
		return
	}
	for i := range c.traffic {
		p := &c.traffic[i]
		e.Num(uint64(p.served), uint64(p.built), uint64(p.pulled.took), uint64(p.answerTime.took))
		e.Flag(p.sentNewView)
		e.Instant(p.asked, p.pulled.at, p.answerTime.at)
	}
	for k := range c.pulls.kinds {
		x := &c.pulls.kinds[k]
		e.Point(x.from, x.reached, x.goal)
		e.Instant(x.due)
		e.Num(uint64(x.tries), uint64(x.next))
	}
	for i := range c.pulls.byPeer {
		a := &c.pulls.byPeer[i]
		e.Flag(a.open, a.want.Bodies)
		e.Num(uint64(a.kind))
		e.Point(a.want.From, a.want.Want)
		e.Instant(a.due, a.first, a.sent)
	}
	e.Instant(c.pulls.due, c.pulls.pushedAt)
	e.Flag(c.pulls.continues)
	e.Num(uint64(c.pulls.last), uint64(c.pulls.pushed))
	c.prefetch.appendTime(e)
}

func (a *prefetch) appendTime(e *fingerprint.Encoder) {
	e.Flag(a.active, a.queued)
	e.Num(uint64(a.answerMax), uint64(a.interval))
	e.Instant(a.helped)
	e.Num(uint64(a.next), uint64(a.block), uint64(a.grace), uint64(a.extra), uint64(len(a.segments)))
	for i := range a.pulls {
		x := &a.pulls[i]
		e.Flag(x.open)
		e.Flag(x.headers)
		e.Num(uint64(x.from), uint64(x.timeouts), uint64(x.passed))
		e.Point(message.Point{Seq: x.to, Chain: x.chain})
		e.Instant(x.due, x.retryAt, x.sent)
	}
	for i := range a.segments {
		e.Point(a.segments[i].blocks.From)
		e.Num(uint64(a.segments[i].end))
	}
}

package pulls

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pulls tracks what this replica requests from its peers (spec N9). Each attempt goes to another peer. Each kind of
// need has its own timer, so a need that cannot be met, or that a faulty peer has invented, delays no other. At most
// one answer to a pull is accepted, however late it comes (spec D1).
type pulls struct {
	kinds     [needKinds]pullState
	byPeer    []openPull
	due       clock.Instant
	continues bool     // an answer has helped, so the next pull of its kind is due at once
	last      needKind // that kind

	pushed   message.Seq   // the highest large body that has arrived without a pull
	pushedAt clock.Instant // when it did
}

type pullState struct {
	from    message.Point // where the missing data begins; zero if nothing is missing
	due     clock.Instant // the first pull waits, because missing data is usually in flight
	tries   int           // pulls since from or reached last moved
	next    int           // rotates over the peers, so that a silent peer costs one try
	reached message.Point // how far answers have led toward goal; the local chain does not show this yet
	goal    message.Point
}

// openPull is a pull that a member has not answered yet.
type openPull struct {
	open  bool
	kind  needKind
	want  message.Fetch
	first clock.Instant // since when the member has been asked from want.From, and has been reachable
	sent  clock.Instant
	due   clock.Instant // after this time, the member may get another pull
}

// planPulls sets the pull timers. A need waits for one pullInterval after it arises or its lower end moves. Its upper
// end moves all the time and does not restart the timer.
func (c *Puller) planPulls() {
	p := &c.pulls
	p.due = clock.Instant{}
	for k := range needKinds {
		x := &p.kinds[k]
		n, ok := c.need(k)
		if !ok {
			*x = pullState{next: x.next}
			continue
		}
		if n.want.From != x.from {
			x.from, x.due, x.tries = n.want.From, c.Now.Add(c.pullInterval(n.want.From.Seq)), 0
			if k == needReported || k == needBase && c.Leads() {
				x.due = c.Now // the view has ended, so nothing is in flight
			}
			if k == needStable && c.peers.WeakDecided() > c.High() {
				x.due = c.Now // the votes came long ago, and a wait for each checkpoint could keep this replica behind
			}
		}
		if p.continues && k == p.last {
			x.due, p.continues = c.Now, false
		}
		x.due = part.Earliest(x.due, c.Now.Add(c.pullInterval(n.want.From.Seq)))
		if p.due.IsZero() || x.due.Before(p.due) {
			p.due = x.due
		}
	}
	if c.Decided().Seq < c.High() {
		p.continues = false // with a full window, the next pull is sent as soon as the window moves
	}
}

// pull sends the pulls that are due, those with the fewest tries first. A peer with an unanswered pull gets no second
// one, because the answers could be confused (spec D1, D2).
func (c *Puller) pull() {
	kinds := &c.pulls.kinds
	var order [needKinds]needKind
	for k := range order {
		order[k] = needKind(k)
	}
	slices.SortStableFunc(order[:], func(a, b needKind) int { return cmp.Compare(kinds[a].tries, kinds[b].tries) })
	for _, k := range order {
		x := &kinds[k]
		n, ok := c.need(k)
		if !ok || !c.Due(x.due) {
			continue
		}
		if k.catchesUp() && c.needsRanges() {
			c.pullRanges()
		}
		c.pullInherited()
		if k.catchesUp() && c.prefetching() || k == needBodies && c.arrivesUnasked(n.want.From.Seq) {
			x.due = c.Now.Add(c.peers.RepeatInterval())
			continue
		}
		i, free := c.choosePeer(x, &n)
		if !free.IsZero() {
			x.due = free
			continue
		}
		x.due = c.Now.Add(c.pullInterval(n.want.From.Seq))
		x.tries++
		x.next++
		if i >= 0 {
			c.sendPull(i, k, n.want)
		}
	}
}

// choosePeer returns the next peer that should be able to answer n, or -1. If all such peers have unanswered pulls, it
// also returns when the first of them may be asked again.
func (c *Puller) choosePeer(x *pullState, n *need) (i int, free clock.Instant) {
	for j := range c.N {
		i := (c.Self + 1 + x.next + j) % c.N
		if i == c.Self || !n.from(i) && x.tries < 2*c.N {
			continue
		}
		a := &c.pulls.byPeer[i]
		if a.due = c.peers.ShortenRepeat(a.due); a.open && c.Now.Before(a.due) {
			if free.IsZero() || a.due.Before(free) {
				free = a.due
			}
			continue
		}
		if c.answerIsComing(i, n.want.From) {
			continue // this counts as a try, so a slow peer cannot put off asking all members
		}
		x.next += j
		return i, clock.Instant{}
	}
	return -1, free
}

// sendPull sends one pull. The pull starts where earlier answers have ended, if all blocks up to there are still known.
func (c *Puller) sendPull(i int, k needKind, want message.Fetch) {
	x := &c.pulls.kinds[k]
	if x.goal != want.Want || c.Between(want.From, x.reached) == nil {
		x.reached, x.goal = message.Point{}, message.Point{} // the goal has changed, or the blocks were dropped
	}
	switch {
	case x.reached.Seq > 0:
		want.From = x.reached
	case (x.tries-1)/c.N%2 == 1 && want.Want.Chain != (message.Digest{}):
		// The blocks above the decided chain may exist only here, so the peer may not know want.From. Only every second
		// round starts lower, because a short answer from there may hold nothing new.
		want.From = c.Point(c.complete())
	}
	a := &c.pulls.byPeer[i]
	if !a.open || a.want.From != want.From || c.peers.Unheard(i) {
		a.first = c.Now
	}
	*a = openPull{open: true, kind: k, want: want, first: a.first, sent: c.Now, due: x.due}
	c.Post.Send(i, &want)
	c.Stats.Fetches++
}

// AskView pulls a peer's NEW-VIEW, at most once per retransmission interval.
func (c *Puller) AskView(i int, v message.View) {
	p := &c.traffic[i]
	if p.asked.IsZero() || c.Now.Sub(p.asked) >= c.peers.RepeatInterval() {
		p.asked = c.Now
		c.Post.Send(i, &message.FetchView{Epoch: c.Epoch, View: v})
	}
}

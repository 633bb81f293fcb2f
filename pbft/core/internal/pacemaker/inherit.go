package pacemaker

import "github.com/twothirds-bft/twothirds/pbft/message"

// A faulty primary can withhold a window of large blocks from a voter, and then stop voting. Its successors depend on
// that voter, so their views would time out one after another while it pulls, until the faulty member leads again. The
// timers therefore wait for inherited blocks, for as long as the term and the patience allow (spec T8, T11).

// voterLacksBase reports whether the entered view waits for this replica or another voter to pull the blocks that it has
// inherited. It does not wait for a peer if a new view may do without that peer (spec T1).
func (c *Pacemaker) voterLacksBase() bool {
	if c.Base() == c.Root {
		return false
	}
	return c.Held() < c.Base().Seq || c.Power(c.waitsFor) > 0
}

// waitsFor reports whether the entered view waits for peer i. One with a full window waits for its own execution instead.
func (c *Pacemaker) waitsFor(i int) bool {
	s, excused := c.peers.Of(i).Status, c.excusedViews[i] > 0
	switch {
	case i == c.Self || s.Tip >= min(c.Base().Seq, s.Stable+2*c.Interval) || c.peers.Silent(i):
		return false
	case i == c.Primary(c.View()) && !excused:
		return false // it should have declined its turn (spec V8)
	case i != c.Primary(c.View()) && c.obligation() != OwedDecision:
		return false // the primary has proposed nothing that could lack this vote
	}
	return c.findMuteBackup() < 0 || excused && c.muteMayCollude()
}

// muteMayCollude reports whether the members that claim to be mute could all be faulty, along with the primary that may
// have withheld the base. A new view restores mute voters, but such claims must not end the wait for a victim.
func (c *Pacemaker) muteMayCollude() bool {
	last := c.Primary(c.RankOf(c.NewViewCert()).View)
	suspects := c.Power(func(i int) bool { return i == last || c.reportsMute(i) })
	return !c.Muted() && suspects < c.Quorums.Weak()
}

// victimViews is for how many views the lag of a peer that has kept up may be a primary's doing: the present one, the
// faulty primary's, which may end before the peer's next status, and that of its successor.
const victimViews = 3

// OnStatus is called with each status of peer i, before it is recorded. A peer that was away or has lost its state lags for
// a reason of its own.
func (c *Pacemaker) OnStatus(i int, s *message.Status) {
	switch {
	case s.Tip >= max(c.Base().Seq, c.Low().Seq):
		c.excusedViews[i] = victimViews
	case c.peers.Silent(i) || s.Stable < c.peers.Of(i).Status.Stable:
		c.excusedViews[i] = 0
	}
}

// countExcusedView is called when a view is entered.
func (c *Pacemaker) countExcusedView() {
	for i := range c.excusedViews {
		c.excusedViews[i] = max(c.excusedViews[i]-1, 0)
	}
}

// primaryMayLackBase reports whether the primary of the target view answers pings, and has reported a lower rank than
// another member. It may have to pull that member's blocks before it can send its NEW-VIEW (spec V3).
func (c *Pacemaker) primaryMayLackBase() bool {
	i := c.Primary(c.Target())
	reported := c.Change(i)
	if reported == nil || reported.View != c.Target() || i != c.Self && c.peers.Silent(i) {
		return false
	}
	return c.higherReported(reported.Rank)
}

func (c *Pacemaker) higherReported(rank message.Rank) bool {
	for i := range c.N {
		if m := c.Change(i); m != nil && m.View == c.Target() && m.Rank.Compare(rank) > 0 {
			return true
		}
	}
	return false
}

// borrowTimeout takes one more timeout for the NEW-VIEW from the coming term, and reports whether it did. It leaves
// what the view needs to make progress, and stays within the patience (spec V6).
func (c *Pacemaker) borrowTimeout() bool {
	timeout := c.peers.Timeout()
	left := c.termLength() - c.term.borrowed - timeout
	if left < termTimeouts*timeout || c.term.borrowed+timeout >= c.pool.Patience(c.termLength()) || !c.primaryMayLackBase() {
		return false
	}
	c.term.borrowed += timeout
	return true
}

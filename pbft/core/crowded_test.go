package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// dispersing returns one of seven cores at the feature level of dispersal, which has measured this time per KB.
func dispersing(t *testing.T, self int, perKB clock.Duration) *Core {
	t.Helper()
	c, g := rated(t, 7, self), message.Genesis{Interval: 128, Level: message.PieceLevel}
	for i := range c.n {
		g.Members = append(g.Members, c.members.At(i))
		if i != self {
			c.peers[i].probes.note(c.now, perKB, 1024)
		}
	}
	cfg, err := session.Config{}.Agreed(&g)
	require.NoError(t, err)
	c.sessions = session.New(cfg)
	c.updateRate()
	return c
}

// A delay before the first pongs does not use up the round of probes (spec T2).
func TestProbesWaitForRoundTrips(t *testing.T) {
	c := rated(t, 4, 1)
	perKB := func(int, int) clock.Duration { return msec }
	known := c.peers
	c.peers = make([]peer, c.n)
	decideSized(c, rateBlock)
	require.Equal(t, []int{0, 0, 0, 0}, probeRound(c, 100*msec, perKB))

	c.peers = known
	decideSized(c, rateBlock)

	require.Equal(t, []int{0, 0, 2, 2}, probeRound(c, clock.Second, perKB))
}

// A first probe that is still on its way lengthens the timeout, but only during its round (spec T2).
func TestLateProbeBoundsTheRate(t *testing.T) {
	c := rated(t, 4, 1)
	silent := func(int, int) clock.Duration { return 0 }
	decideSized(c, rateBlock)
	probeRound(c, 400*msec, silent)
	c.updateRate()
	require.Greater(t, c.timing.timeout(), c.timing.floor)

	probeRound(c, 4*clock.Second, silent)
	probeRound(c, clock.Second, silent)
	c.updateRate()

	require.Equal(t, c.timing.floor, c.timing.timeout())
}

// Four pieces of six give a body back, so a primary must be four times as fast, unless dispersal is off (spec P6).
func TestDispersalRaisesTheRate(t *testing.T) {
	c := dispersing(t, 1, msec)
	require.Equal(t, 6*msec/4, c.timing.link.perKB)

	c.cfg.NoDispersal = true
	c.updateRate()

	require.Equal(t, 6*msec, c.timing.link.perKB)
}

// The rate is at least that of the decisions, which say nothing about the next primary (spec P6).
func TestDecisionsOverruleSlowProbes(t *testing.T) {
	c := dispersing(t, 1, 10*msec)
	for range 30 {
		c.now = c.now.Add(128 * msec)
		decideSized(c, 128<<10)
	}
	c.updateRate()
	require.InEpsilon(t, msec, c.timing.link.perKB, 0.01)

	c.restartTimers()
	c.updateRate()

	require.Equal(t, 15*msec, c.timing.link.perKB)
}

// A primary cannot lower the rate by which it is judged by slowing down, until its best rate has expired (spec P6).
func TestFastestDecisionsSetTheRate(t *testing.T) {
	c := dispersing(t, 1, 10*msec)
	decideEvery := func(d clock.Duration) clock.Duration {
		for range 40 {
			c.now = c.now.Add(d)
			decideSized(c, 128<<10)
		}
		return c.decidedPerKB()
	}
	best := decideEvery(128 * msec)

	require.Equal(t, best, decideEvery(clock.Second))
	require.Greater(t, decideEvery(probeLifetime/40), 10*best)
}

// Blocks that went out whole show that the link is wide enough for them, however slow the probes were (spec P6).
func TestWholeBlocksProveTheLink(t *testing.T) {
	c := dispersing(t, 0, 100*clock.Microsecond)
	addObligations(c, 1, 1, rateBlock)
	c.propose()

	for range 1000 {
		c.now = c.now.Add(4 * msec)
		c.noteDecided(c.ownBlock(1))
	}
	c.updateRate()

	require.InEpsilon(t, 4*msec, c.wholeTime(rateBlock), 0.02)
}

// Shortly after a pull, a brief wait for a body is lateness, and decisions do not offset it (spec T4).
func TestPullsMakeTheJudgementStrict(t *testing.T) {
	for after, strict := range map[clock.Duration]bool{100 * msec: true, 600 * msec: false} {
		c := dispersing(t, 1, msec)
		c.timing.turnaround.lateFor, c.timing.turnaround.strictTo = msec, c.now.Add(500*msec)
		c.pulls.kinds[needBodies].since = c.now
		c.now = c.now.Add(after)

		c.creditTransfer(msec)

		require.Equal(t, strict, c.bodyLate(800*msec))
		require.Equal(t, strict, c.timing.turnaround.lateFor > 0)
	}
}

// requestsSent returns how many requests went to all members and to one, and forgets them.
func requestsSent(c *Core) (all, one int) {
	for _, o := range c.out.Send {
		if m := o.Msg.(*message.Requests); o.All {
			all += len(m.List)
		} else {
			one += len(m.List)
		}
	}
	c.out = Output{}
	return all, one
}

// A backup forwards a 48th of the flight limit for clients, and all of it for itself (spec P7).
func TestForwardingGetsAShare(t *testing.T) {
	for own, want := range map[bool]int{false: 2, true: 96} {
		c := dispersing(t, 1, msec)
		c.timing.link.perKB = c.timing.flightTime()/(96*rateBlock/1024) + 1
		submitSized(c, 120)
		for i := range btoi(own) * 120 {
			c.pool.items[c.pool.toForward[i]].req.Client = c.members.At(c.self).Key
		}

		c.flushRequests()

		_, one := requestsSent(c)
		require.Equal(t, want, one)
	}
}

// A pause or busy links defer the broadcast of an overdue request, but the primary gets it once. A censoring primary
// cannot keep it from the others by keeping the links busy (spec P8).
func TestBroadcastsArePaced(t *testing.T) {
	c := dispersing(t, 1, msec)
	c.now = c.now.Add(msec)
	addObligations(c, 1, 1, rateBlock)
	overdue := func(after clock.Duration) []int {
		c.now = c.now.Add(after)
		c.forwardOldest()
		all, one := requestsSent(c)
		return []int{all, one}
	}
	toAll, toPrimary, toNobody := []int{1, 0}, []int{0, 1}, []int{0, 0}

	require.Equal(t, toAll, overdue(0))
	require.Equal(t, toNobody, overdue(3*clock.Second), "six copies took 384 ms, and the primary has one")
	require.Equal(t, toAll, overdue(clock.Second))

	c.timing.busyTo = c.now.Add(60 * clock.Second)
	c.requeue() // as on entering a view
	require.Equal(t, toPrimary, overdue(4*clock.Second))
	require.Equal(t, toNobody, overdue(clock.Second))
	c.timing.suspected = true
	require.Equal(t, toAll, overdue(0))
	require.Equal(t, toPrimary, overdue(clock.Second), "the first copy may be lost")
	c.timing.suspected, c.timing.entered = false, c.now
	require.Equal(t, toAll, overdue(4*clock.Second), "it has outlasted a view")
}

// It takes a weak quorum of slow answers to lengthen the timeouts of pulls, and only for a while (spec N9).
func TestSlowAnswersDelayPulls(t *testing.T) {
	c := dispersing(t, 1, msec)
	answer := func(i int) {
		c.notePullTime(i, c.now.Add(-rateTrip-300*msec), &message.Blocks{Blocks: []message.BlockData{{Raw: make([]byte, rateBlock)}}})
	}
	usual := c.timing.repeatInterval()
	answer(2)
	answer(3)
	require.Equal(t, usual, c.pullInterval(0))

	answer(4)
	require.Equal(t, usual+c.timing.timeout()/2, c.pullInterval(0), "the view may depend on this pull")
	c.decided.Seq = 1
	require.Equal(t, usual+600*msec, c.pullInterval(0))

	c.now = c.now.Add(pullSampleLifetime + 1)
	c.updateGrace()
	require.Equal(t, usual, c.pullInterval(0))
}

// A primary is suspected if its bodies stay away, unless the others have got them (spec T4).
func TestLateBodiesMakeThePrimaryLate(t *testing.T) {
	for decided, want := range []bool{true, false} {
		c := dispersing(t, 1, msec)
		c.timing.quorumRTT, c.top = msec, 1
		for i := range c.peers {
			c.peers[i].status.Decided = message.Seq(decided)
		}

		for range 110 {
			c.now = c.now.Add(10 * msec)
			c.checkTurnaround()
			c.planPulls()
		}

		require.Equal(t, want, c.timing.suspects())
	}
}

// The default limits allow the 40 MB that fill wide links between continents (spec P9).
func TestWindowFillsLongLinks(t *testing.T) {
	c := dispersing(t, 0, clock.Microsecond)
	measuredAt(c, formWhole, 4*clock.Microsecond)
	measuredAt(c, formPieces, clock.Microsecond)
	addObligations(c, 1, 640, rateBlock)

	c.propose()

	requests, _ := c.undecided()
	require.Equal(t, 640, requests)
}

// A probe that is faster than all pings so far leaves the rate neither infinite nor unknown (spec T2).
func TestProbeFasterThanPingsCountsInFull(t *testing.T) {
	c := rated(t, 4, 1)
	c.peers[2].least = 2 * rateTrip
	decideSized(c, rateBlock)

	probeRound(c, 2*clock.Second, func(int, int) clock.Duration { return msec })

	require.Greater(t, c.peers[2].probes.best(c.now), msec)
}

// A former primary keeps only the oldest requests of its clients, and those that are overdue (spec T1).
func TestFormerPrimaryShedsItsBacklog(t *testing.T) {
	const requests = 40
	for self, want := range map[int]int{0: flightBytesCold / rateBlock, 2: requests} {
		c := rated(t, 4, self)
		addObligations(c, 1, requests, rateBlock-200)
		each(c.pool.byAge, func(x *pending) { x.direct = true })
		oldest := c.pool.oldest()
		newest := c.pool.byAge.Back().Value.(*pending)
		c.noteOverdue(3, &newest.req)

		c.enter(&message.NewView{View: 1})

		require.Equal(t, want, c.pool.live)
		require.Same(t, oldest, c.pool.oldest())
		require.Same(t, newest, c.pool.items[newest.key])
	}
}

// A primary sheds nothing if it leads the next view too, nor what members have forwarded (spec T1).
func TestPrimaryKeepsWhatClientsWillNotResend(t *testing.T) {
	const requests = 40
	for view, direct := range map[message.View]bool{1: false, 4: true} {
		c := rated(t, 4, 0)
		addObligations(c, 1, requests, rateBlock-200)
		each(c.pool.byAge, func(x *pending) { x.direct = direct })

		c.enter(&message.NewView{View: view})

		require.Equal(t, requests, c.pool.live, "view %d", view)
	}
}

// A former primary keeps its oldest request however long that is, and has yet to report it to its successor (spec T1).
func TestFormerPrimaryKeepsItsOldestRequest(t *testing.T) {
	c := rated(t, 4, 0)
	addObligations(c, 1, 2, 2*flightBytesCold)
	each(c.pool.byAge, func(x *pending) { x.direct = true })
	c.flight.reported = c.pool.oldest().key

	c.enter(&message.NewView{View: 1})

	require.Equal(t, 1, c.pool.live)
	require.Zero(t, c.flight.reported)
}

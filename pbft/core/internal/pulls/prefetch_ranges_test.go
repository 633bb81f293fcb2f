package pulls

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/ranges"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec N9: a range is not pulled again while its answer is awaited. After the timeout it counts as not requested.
func TestRangeIsRequestedUntilItsTimeout(t *testing.T) {
	a := prefetch{interval: 128, block: 1, answerMax: 1000, pulls: make([]rangePull, ranges.PerMember)}
	a.notePull(0, 4, message.Point{Seq: 6}, second(1), clock.Second)

	for at, want := range map[message.Seq]message.Seq{3: 3, 4: 6, 5: 6, 6: 6} {
		require.Equal(t, want, a.requestedTo(at, second(1)), "the block after %d", at)
	}
	require.EqualValues(t, 4, a.rangeEnd(0, 8, second(1)))
	require.EqualValues(t, 8, a.rangeEnd(0, 8, second(2)))
}

// Spec N9: a member that has timed out gets one pull at a time, with exponential backoff.
func TestSlowMemberIsAskedWithBackoff(t *testing.T) {
	a := prefetch{interval: 128, pulls: make([]rangePull, ranges.PerMember)}
	var asked []int
	for s := 1; s <= 20; s++ {
		if a.mayAsk(a.pullsTo(0), second(s)) {
			a.notePull(0, 0, message.Point{Seq: 8}, second(s), clock.Second)
			asked = append(asked, s)
		}
	}
	require.Equal(t, []int{1, 2, 4, 8, 16}, asked)
}

// Spec N9: an answer ends its pull and the earlier ones, which count as lost. An unsolicited answer ends none.
func TestAnswerEndsEarlierPulls(t *testing.T) {
	for from, open := range map[message.Seq]int{0: 3, 8: 2, 16: 1, 24: 0, 32: 3} {
		a := prefetch{interval: 128, pulls: make([]rangePull, ranges.PerMember)}
		for s := message.Seq(8); s <= 24; s += 8 {
			a.notePull(0, s, message.Point{Seq: s + 8}, second(1), clock.Second)
		}

		a.noteAnswer(0, from)

		require.Equal(t, open, countOpen(a.pullsTo(0)), "an answer above %d", from)
	}
}

// Spec N9: an answer that was overtaken, and has been requested again, does not make the pulls between them look lost.
func TestOvertakenAnswerEndsNoOtherPull(t *testing.T) {
	a := prefetch{interval: 128, pulls: make([]rangePull, ranges.PerMember)}
	for s := range message.Seq(4) {
		a.notePull(0, s, message.Point{Seq: s + 1}, second(1), clock.Second)
	}
	a.noteAnswer(0, 1)
	a.notePull(0, 0, message.Point{Seq: 1}, second(1), clock.Second)

	a.noteAnswer(0, 0)

	require.Equal(t, 2, countOpen(a.pullsTo(0)))
}

// Spec N9: late answers narrow the window to three short pulls, and prompt ones widen it to full answers.
func TestWindowFollowsTheAnswers(t *testing.T) {
	a := prefetch{block: 16 << 10, answerMax: 512 << 10}
	answer := func(took clock.Duration) {
		for range 40 {
			a.adapt(took, 100*msec)
		}
	}

	answer(101 * msec)
	answer(51 * msec)
	require.Equal(t, pullsLeast*answerLeast, a.window())
	require.EqualValues(t, 4, a.span())

	answer(50 * msec)
	require.EqualValues(t, 32, a.span())
}

// Spec N9: an answer is stored only while the replica prefetches, and only if it proves blocks that are new.
func TestOnlyNewProvenBlocksAreStored(t *testing.T) {
	const decided = 4
	var a prefetch
	store := func(m *message.Blocks) bool { return a.store(m, message.Verified{}, decided, 8) }
	require.False(t, store(committedRange(8, 12)), "nothing was pulled")

	a.active = true
	other := committedRange(8, 12)
	other.Commit.Chain[0]++
	require.False(t, store(other), "the CC is for other blocks")
	require.False(t, store(committedRange(8, 8)), "it has no blocks")
	require.False(t, store(committedRange(0, decided)), "its blocks are decided")
	require.True(t, store(committedRange(8, 12)))
	require.False(t, store(committedRange(9, 11)), "its blocks are stored")
	require.True(t, store(committedRange(7, 11)))
	require.True(t, store(committedRange(9, 13)))
	require.Len(t, a.segments, 3)
	require.True(t, store(committedRange(8, 13)))
	require.Len(t, a.segments, 2, "it replaces the two that it contains")
}

// Spec N9: the estimated size of blocks lasts while a pull is outstanding, and is forgotten afterwards.
func TestPrefetchEndsWithItsLastPull(t *testing.T) {
	c := newBackup(t)
	a := &c.prefetch
	a.active, a.block = true, 5
	c.othersDecided(0)
	a.notePull(1, 0, message.Point{Seq: 5}, c.Now, clock.Second)

	c.CatchUp(c.host.Kernel.Advance)
	require.True(t, a.active)
	require.Equal(t, 5, a.block)

	c.Now = c.Now.Add(clock.Second)
	c.othersDecided(0) // a replica that is cut off would forget its pulls
	c.CatchUp(c.host.Kernel.Advance)
	require.False(t, a.active)
	require.Zero(t, a.block)
}

// Spec N9: the primary, member 0, is asked only if no backup has the blocks and answers in time. A member that owes the
// answer to an ordinary pull is not asked.
func TestChoiceOfPrefetchPeer(t *testing.T) {
	now, later := second(5), second(6)
	for name, tc := range map[string]struct {
		have, timedOut []int
		owes           openPull // member 1
		want           int
	}{
		"all have the blocks":        {have: []int{0, 1, 2}, want: 1},
		"only the primary has them":  {have: []int{0}, want: 0},
		"nobody has them":            {want: -1},
		"both backups are slow":      {have: []int{0, 1, 2}, timedOut: []int{1, 2}, want: 0},
		"one owes bodies":            {have: []int{0, 1, 2}, owes: openPull{open: true, kind: needBodies, due: later}, want: 2},
		"one owed them for too long": {have: []int{0, 1, 2}, owes: openPull{open: true, kind: needBodies, due: now}, want: 1},
	} {
		c := newBackup(t)
		for _, i := range tc.have {
			c.peers.OnStatus(i, &message.Status{Decided: 1000})
		}
		for _, i := range tc.timedOut {
			c.prefetch.notePull(i, 0, message.Point{Seq: 128}, c.Now, clock.Second)
		}
		c.Now, c.prefetch.next, c.pulls.byPeer[1] = now, 0, tc.owes

		require.Equal(t, tc.want, c.nextPrefetchPeer(128), name)
	}
}

// Spec N9: an answer ends an earlier pull of a higher range only if that had timed out. One that nobody asked for ends
// none.
func TestAnswerEndsAHigherPullThatTimedOut(t *testing.T) {
	a := prefetch{interval: 128, pulls: make([]rangePull, ranges.PerMember)}
	a.notePull(0, 8, message.Point{Seq: 16}, second(1), clock.Second)
	a.notePull(0, 4, message.Point{Seq: 8}, second(3), clock.Second)
	a.noteAnswer(0, 0)
	require.Equal(t, 1, a.pulls[1].timeouts)

	a.noteAnswer(0, 4)

	require.Zero(t, countOpen(a.pullsTo(0)))
}

// Spec N9, D1: a block that exceeds the window is still pulled, but no answer that would exceed the buffer.
func TestLimitsOfOnePull(t *testing.T) {
	a := prefetch{block: 1 << 20}

	require.True(t, a.fits(1<<20, second(1)))
	require.False(t, a.fits(PrefetchBytes+1, second(1)))
}

// Spec N9: a replica that hears from nobody pulls no ranges.
func TestCutOffReplicaPullsNoRanges(t *testing.T) {
	c := newBackup(t)
	c.othersDecided(100)
	require.True(t, c.needsRanges())

	c.Now = c.Now.Add(clock.Second)

	require.False(t, c.needsRanges())
}

// Spec N9: while the missing bodies only seem to be in flight, a replica that has been getting ranges goes on
// prefetching. So does one with a stored range.
func TestWhenPrefetchingGoesOn(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(c *replica)
		active bool
	}{
		"it lags":              {func(*replica) {}, true},
		"it has caught up":     {func(c *replica) { c.othersDecided(1) }, false},
		"no range has arrived": {func(c *replica) { c.prefetch.block = 0 }, false},
		"it is cut off":        {func(c *replica) { c.Now = second(2) }, false},
		"a range is stored": {func(c *replica) {
			c.prefetch.store(committedRange(8, 12), message.Verified{}, 1, 128)
			c.Now = second(2)
		}, true},
	} {
		c := newBackup(t)
		m := c.provenBlockAbove(0, peers.LargeBytes)
		c.host.Learn(m)
		c.NotePushed(&m.Blocks[0].Header)
		c.othersDecided(20)
		c.prefetch.active = true
		c.prefetch.block = peers.LargeBytes
		tc.change(c)

		c.CatchUp(c.host.Kernel.Advance)

		require.Equal(t, tc.active, c.prefetch.active, name)
	}
}

// Spec N9: blocks 1 to 4 have been requested. The next range is left out if its first and last body are here and
// decided.
func TestRangesEndWhereBodiesBegin(t *testing.T) {
	for name, tc := range map[string]struct {
		known   int
		decided message.Seq
		missing []message.Seq // bodies, apart from the first
		pulls   uint64
	}{
		"both are here":         {known: 8, decided: 8},
		"the first is missing":  {known: 8, decided: 8, missing: []message.Seq{5}, pulls: 1},
		"the last is missing":   {known: 8, decided: 8, missing: []message.Seq{8}, pulls: 1},
		"the last is unknown":   {known: 7, decided: 7, pulls: 1},
		"the last is undecided": {known: 8, decided: 7, pulls: 1},
	} {
		c := newBackup(t)
		m, end := c.host.Chain(c.Root, tc.known, 0)
		omitBody(m, 1)
		for _, s := range tc.missing {
			omitBody(m, s)
		}
		c.host.Learn(m)
		c.host.PrepareBy(end, 0)
		c.host.Receive(1, c.host.Cert(c.Point(tc.decided)))
		c.othersDecided(8)
		c.prefetch.block = 1
		c.prefetch.notePull(1, 0, message.Point{Seq: 4}, c.Now, clock.Second)

		c.fillPullWindow()

		require.Equal(t, tc.pulls, c.Stats.Fetches, name)
	}
}

// Spec N9: a decided block is unknown once its checkpoint is stable, and its body then does not count as here.
func TestForgottenBlockHasNoBody(t *testing.T) {
	c := newBackup(t)

	c.host.RunTo(c.Interval + 1)

	require.False(t, c.hasDecidedBody(c.Interval))
	require.True(t, c.hasDecidedBody(c.Interval+1))
}

// Spec N9: the timeout of a past congestion holds up neither a range nor its member.
func TestTimeoutOfARangeFalls(t *testing.T) {
	c := newBackup(t)
	a := &c.prefetch
	a.notePull(1, 0, message.Point{Seq: 5}, c.Now, 20*clock.Second)

	c.Now = c.Now.Add(c.rangeTimeout())
	c.OnPing()

	require.False(t, a.awaitsAnswer(c.Now))
	require.True(t, a.mayAsk(a.pullsTo(1), c.Now))
}

// Spec N9: the backoff from a member ends when it answers a later pull, and not an earlier one.
func TestLaterAnswerEndsTheBackoff(t *testing.T) {
	a := &newBackup(t).prefetch
	a.notePull(1, 0, message.Point{Seq: 5}, second(1), clock.Second)
	a.notePull(1, 0, message.Point{Seq: 5}, second(4), 20*clock.Second)

	a.endBackoff(1, second(3))
	require.False(t, a.mayAsk(a.pullsTo(1), second(6)))

	a.endBackoff(1, second(5))
	require.True(t, a.mayAsk(a.pullsTo(1), second(6)))
}

// Spec N9: the wait for a lost range is no sample for the grace that has caused it.
func TestGraceDoesNotFeedItself(t *testing.T) {
	c := newBackup(t)
	c.prefetch.grace = 3 * clock.Second
	c.prefetch.notePull(1, 0, message.Point{Seq: 1}, second(1), clock.Second)
	c.prefetch.notePull(1, 0, message.Point{Seq: 1}, second(5), clock.Second)

	c.Now = second(6)
	c.noteRangeAnswer(1, &message.Blocks{Blocks: []message.BlockData{{Raw: make([]byte, peers.LargeBytes)}}})

	require.Zero(t, c.traffic[1].pulled)
}

// Spec N9: prompt answers end the grace of a past congestion, even if they are small.
func TestPromptRangeEndsTheGrace(t *testing.T) {
	c := newBackup(t)
	c.traffic[1].pulled = pullSample{3 * clock.Second, c.Now}
	c.traffic[2].pulled = c.traffic[1].pulled
	c.updateGrace()
	require.Positive(t, c.prefetch.grace)
	c.prefetch.notePull(1, 0, message.Point{Seq: 1}, c.Now, clock.Second)

	c.noteRangeAnswer(1, &message.Blocks{})

	require.Zero(t, c.prefetch.grace)
}

// Spec N9: a late range is repeated after the others, and not at all while answers are arriving, unless it is lost.
func TestWhenALateRangeIsRepeated(t *testing.T) {
	for name, tc := range map[string]struct {
		passed   int
		arriving bool
		order    []message.Seq
	}{
		"late":                      {passed: passedMax - 1, order: []message.Seq{1, 0}},
		"late while answers arrive": {passed: passedMax - 1, arriving: true, order: []message.Seq{1}},
		"lost":                      {passed: passedMax, order: []message.Seq{0, 1}},
		"lost while answers arrive": {passed: passedMax, arriving: true, order: []message.Seq{0, 1}},
	} {
		c := newBackup(t)
		c.sendRangePull(1, &message.Fetch{Want: message.Point{Seq: 1}})
		c.Now = c.Now.Add(c.Cap)
		for range tc.passed {
			c.sendRangePull(2, &message.Fetch{From: message.Point{Seq: 2}, Want: message.Point{Seq: 3}})
			c.noteRangeAnswer(2, committedRange(2, 3))
		}
		c.othersDecided(2)
		c.prefetch.queued = tc.arriving
		c.takeSent()

		c.fillPullWindow()

		var order []message.Seq
		for _, o := range c.takeSent() {
			order = append(order, o.Msg.(*message.Fetch).From.Seq)
		}
		require.Equal(t, tc.order, order, name)
	}
}

// Spec N9: only an answer to a later pull passes a pull, and only once that pull is late.
func TestWhichAnswersPassAPull(t *testing.T) {
	var a prefetch
	a.interval = 128
	a.pulls = make([]rangePull, ranges.PerMember)
	a.grace = clock.Second
	q := a.notePull(0, 0, message.Point{Seq: 1}, second(1), clock.Second)

	a.notePassed(second(2), second(3).Add(-1))
	require.Zero(t, q.passed, "the pull is not late yet")

	a.notePassed(second(1), second(3))
	require.Zero(t, q.passed, "both were sent together")

	a.notePassed(second(2), second(3))
	require.Equal(t, 1, q.passed)
}

// Spec N9: an answer passes only open pulls, so a free slot stays zero.
func TestAnswersPassNoFreeSlot(t *testing.T) {
	a := prefetch{interval: 128, pulls: make([]rangePull, 1)}

	a.notePassed(second(2), second(3))

	require.Zero(t, a.pulls[0])
}

// Spec N9, V4: a halted replica applies no stored segment, because its kernel must not be advanced any more.
func TestCatchUpAppliesNothingAfterAHalt(t *testing.T) {
	c := newBackup(t)
	c.host.Learn(c.provenBlockAbove(0, 0))
	next := c.provenBlockAbove(1, 0)
	c.prefetch.active = true
	require.True(t, c.prefetch.store(next, c.host.Verified(1, next), 1, c.Interval))
	c.host.Receive(0, c.host.Cert(message.Point{Seq: 1, Chain: message.Digest{0xff}}))
	require.True(t, c.Halted())

	c.CatchUp(func() { t.Error("the halted kernel is advanced") })

	require.Len(t, c.prefetch.segments, 1)
}

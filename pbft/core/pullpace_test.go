package core

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// It takes a weak quorum of slow answers to lengthen the timeouts of pulls, and only for a while (spec N9).
func TestSlowAnswersDelayPulls(t *testing.T) {
	c := dispersing(t, 1)
	answer := func(i int) {
		c.notePullTime(i, c.now.Add(-rateTrip-300*msec), &message.Blocks{Blocks: []message.BlockData{{Raw: make([]byte, rateBlock)}}})
	}
	usual := c.timing.repeatInterval()
	answer(2)
	answer(3)
	require.Equal(t, usual, c.pullInterval(0))

	answer(4)
	require.Equal(t, usual+c.timing.timeout()/2, c.pullInterval(0), "the view may depend on this pull")

	c.now = c.now.Add(pullSampleLifetime + 1)
	c.updateGrace()
	require.Equal(t, usual, c.pullInterval(0))
}

// othersDecided has a weak quorum report a decided seq to replica 3.
func othersDecided(c *Core, s message.Seq) {
	c.onStatus(1, &message.Status{Decided: s})
	c.onStatus(2, &message.Status{Decided: s})
}

// Spec N9: only the primary's bodies, and only those in the window, suggest that more are in flight.
func TestWhichBodiesDeferPulls(t *testing.T) {
	for name, tc := range map[string]struct {
		from int
		seq  message.Seq
		flow bool
	}{
		"the primary's":    {0, 256, true},
		"a backup's":       {1, 256, false},
		"above the window": {0, 257, false},
	} {
		c := rated(t, 4, 3)
		c.timing.floor = 2 * clock.Second // longer than the clock has run

		c.onBody(tc.from, &message.Body{Header: message.Header{Seq: tc.seq, PayloadSize: largeBytes}})

		require.Equal(t, tc.flow, c.bodiesFlow(), name)
	}
}

// Spec N9: a body in flight is still pulled if the others may need this replica's vote for it.
func TestUndecidedBodyIsNotLeftInFlight(t *testing.T) {
	c := rated(t, 4, 3)
	c.notePushed(&message.Header{Seq: 5, PayloadSize: largeBytes})
	require.False(t, c.arrivesUnasked(5))

	othersDecided(c, 6)

	require.True(t, c.arrivesUnasked(5))
}

// Spec N9: a missing large body gets half a timeout, unless a later one has overtaken it.
func TestGraceOfALargeBody(t *testing.T) {
	c := rated(t, 4, 3)
	decideSized(c, largeBytes)
	usual := c.timing.repeatInterval()
	require.Equal(t, usual, c.pullInterval(0))

	c.ownBlock(1).payload = nil
	require.Equal(t, usual+c.timing.timeout()/2, c.pullInterval(0))

	c.notePushed(&message.Header{Seq: 2, PayloadSize: largeBytes})
	require.Equal(t, usual, c.pullInterval(0))
}

// Spec N9: only a large answer to an open pull shows how long a peer takes.
func TestWhichAnswersAreTimed(t *testing.T) {
	for name, tc := range map[string]struct {
		open  bool
		from  message.Seq
		bytes int
		timed bool
	}{
		"a large answer":     {true, 0, largeBytes, true},
		"a small answer":     {true, 0, largeBytes - 1, false},
		"other blocks":       {true, 1, largeBytes, false},
		"nothing was pulled": {false, 0, largeBytes, false},
	} {
		c := rated(t, 4, 3)
		c.pulls.byPeer[1] = openPull{open: tc.open, sent: c.now}
		m := committedRange(tc.from, tc.from+1)
		m.Blocks[0].Raw = make([]byte, tc.bytes)

		c.onBlocks(1, m)

		require.Equal(t, tc.timed, !c.peers[1].pulled.at.IsZero(), name)
	}
}

// Spec N9: an answer to an earlier pull closes the open one, unless the peer will answer that from its log.
func TestWhichLateAnswersAreDropped(t *testing.T) {
	for stable, dropped := range map[message.Seq]bool{0: false, 128: true} {
		c := rated(t, 4, 3)
		c.onStatus(1, &message.Status{Stable: stable})
		c.sendPull(1, needPeerDecided, message.Fetch{From: message.Point{Seq: 1}})

		c.onBlocks(1, committedRange(0, 1))

		require.Equal(t, dropped, c.pulls.byPeer[1].open)
	}
}

// Spec N9, D2: a pull from a digest uses up the peer's answers of this turn, and a pull of a range does not.
func TestOnlyRangesShareATurn(t *testing.T) {
	named := message.Point{Chain: message.Digest{1}}
	for name, tc := range map[string]struct {
		pull    message.Fetch
		dropped uint64
	}{
		"a range":       {},
		"from a digest": {message.Fetch{From: named}, 1},
		"to a digest":   {message.Fetch{Want: named}, 0},
	} {
		c := rated(t, 4, 3)

		c.onFetch(1, &tc.pull)
		c.onFetch(1, &tc.pull)

		require.Equal(t, tc.dropped, c.stats.Drops[DropServed], name)
	}
}

// Spec N9: an outstanding answer delays only a pull of the same blocks.
func TestAnswerIsComingOnlyForTheBlocksThatWerePulled(t *testing.T) {
	c := rated(t, 4, 3)
	c.peers[0].status.Stable = 256
	c.peers[0].answerTime = pullSample{clock.Second, c.now}
	pulled := message.Point{Seq: 1}
	c.pulls.byPeer[0] = openPull{open: true, want: message.Fetch{From: pulled}, first: c.now, sent: c.now}

	require.True(t, c.answerIsComing(0, pulled))
	require.False(t, c.answerIsComing(0, message.Point{Seq: 128}))

	c.peers[0].status.Stable = 0
	require.False(t, c.answerIsComing(0, pulled), "the peer does not answer from its log")
}

// Spec N9: a member that has timed out ends its backoff only by answering the open pull.
func TestWhichAnswersEndTheBackoff(t *testing.T) {
	for name, tc := range map[string]struct {
		open bool
		from message.Seq
		ends bool
	}{
		"the pulled blocks": {true, 0, true},
		"other blocks":      {true, 1, false},
		"no pull is open":   {false, 0, false},
	} {
		c := rated(t, 4, 3)
		c.prefetch.notePull(1, 8, message.Point{Seq: 16}, c.now, clock.Second)
		c.now = c.now.Add(2 * clock.Second)
		c.pulls.byPeer[1] = openPull{open: tc.open, first: c.now, sent: c.now}

		c.onBlocks(1, committedRange(tc.from, tc.from+1))

		require.Equal(t, tc.ends, countOpen(c.prefetch.pullsTo(1)) == 0, name)
	}
}

// Spec N9: pulls wait for a weak quorum of backups that are sending what they were asked for. Member 0 is the primary.
func TestWhoseAnswersSuspendTimeouts(t *testing.T) {
	for name, tc := range map[string]struct {
		ranges, ordinary, sending []int
		waits                     bool
	}{
		"two ranges":                  {ranges: []int{1, 2}, sending: []int{1, 2}, waits: true},
		"a range and another answer":  {ranges: []int{1}, ordinary: []int{2}, sending: []int{1, 2}, waits: true},
		"one member, who may trickle": {ranges: []int{1, 2}, sending: []int{1}},
		"a member that was not asked": {ranges: []int{1}, sending: []int{1, 2}},
		"the primary":                 {ranges: []int{0, 1}, sending: []int{0, 1}},
	} {
		c := rated(t, 4, 3)
		for _, i := range tc.ranges {
			c.sendRangePull(i, &message.Fetch{Want: message.Point{Seq: 1}})
		}
		for _, i := range tc.ordinary {
			c.sendPull(i, needPeerDecided, message.Fetch{})
		}
		c.now = c.now.Add(c.timing.cap)

		c.Arriving(func(id message.ReplicaID) bool { return slices.Contains(tc.sending, int(id)) })

		require.Equal(t, tc.waits, c.prefetch.awaitsAnswer(c.now), name)
		require.Equal(t, tc.waits, c.prefetching(), name)
		require.True(t, c.rangeFits(), "%s: a third range may be pulled", name)
	}
}

// Spec N9: other pulls wait for the grace only as long as a block can be in transit.
func TestHowLongRangesDeferOtherPulls(t *testing.T) {
	for name, tc := range map[string]struct {
		grace, extra clock.Duration
		block        int
	}{
		"no grace":     {block: 2 * slowestRate},
		"small blocks": {grace: 5 * clock.Second, block: slowestRate, extra: clock.Second},
		"large blocks": {grace: 5 * clock.Second, block: 8 * slowestRate, extra: 5 * clock.Second},
	} {
		c := rated(t, 4, 3)
		c.pullRanges()
		c.prefetch.grace, c.prefetch.block = tc.grace, tc.block

		c.now = c.now.Add(4*c.timing.timeout() + tc.extra - 1)
		require.True(t, c.prefetching(), name)

		c.now = c.now.Add(1)
		require.False(t, c.prefetching(), name)
	}
}

// Spec N9: a full window may lack a proof, which no range brings. Stored ranges must not defer its pull.
func TestFullWindowDefersNoPull(t *testing.T) {
	c := rated(t, 4, 3)
	c.pullRanges()
	c.held, c.decided.Seq = c.high()-1, c.high()
	require.True(t, c.prefetching())

	c.held = c.high()

	require.False(t, c.prefetching())
}

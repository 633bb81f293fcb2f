package pulls

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// It takes a weak quorum of slow answers to lengthen the timeouts of pulls, and only for a while (spec N9).
func TestSlowAnswersDelayPulls(t *testing.T) {
	c := newReplica(t, 7, 1)
	answer := func(i int) {
		c.notePullTime(i, c.Now.Add(-300*msec), &message.Blocks{Blocks: []message.BlockData{{Raw: make([]byte, 64<<10)}}})
	}
	usual := c.peers.RepeatInterval()
	answer(2)
	answer(3)
	require.Equal(t, usual, c.pullInterval(0))

	answer(4)
	require.Equal(t, usual+c.peers.Timeout()/2, c.pullInterval(0), "the view may depend on this pull")

	c.Now = c.Now.Add(pullSampleLifetime + 1)
	c.updateGrace()
	require.Equal(t, usual, c.pullInterval(0))
}

// Spec N9: only the primary's bodies, and only those in the window, suggest that more are in flight. Package core checks
// the sender.
func TestWhichBodiesDeferPulls(t *testing.T) {
	for name, tc := range map[string]struct {
		seq  message.Seq
		flow bool
	}{
		"in the window":    {256, true},
		"above the window": {257, false},
	} {
		c := newBackup(t)
		c.Floor = 2 * clock.Second // longer than the clock has run

		c.NotePushed(&message.Header{Seq: tc.seq, PayloadSize: peers.LargeBytes})

		require.Equal(t, tc.flow, c.bodiesFlow(), name)
	}
}

// Spec N9: a body in flight is still pulled if the others may need this replica's vote for it.
func TestUndecidedBodyIsNotLeftInFlight(t *testing.T) {
	c := newBackup(t)
	c.NotePushed(&message.Header{Seq: 5, PayloadSize: peers.LargeBytes})
	require.False(t, c.arrivesUnasked(5))

	c.othersDecided(6)

	require.True(t, c.arrivesUnasked(5))
}

// Spec N9: a missing large body gets half a timeout, unless a later one has overtaken it.
func TestGraceOfALargeBody(t *testing.T) {
	c := newBackup(t)
	m := c.provenBlockAbove(0, peers.LargeBytes)
	c.host.Learn(m)
	usual := c.peers.RepeatInterval()
	require.Equal(t, usual, c.pullInterval(0))

	c = newBackup(t)
	omitBody(m, 1)
	c.host.Learn(m)
	require.Equal(t, usual+c.peers.Timeout()/2, c.pullInterval(0))

	c.NotePushed(&message.Header{Seq: 2, PayloadSize: peers.LargeBytes})
	require.Equal(t, usual, c.pullInterval(0))
}

// Spec N9: only a large answer to an open pull shows how long a peer takes.
func TestWhichAnswersAreTimed(t *testing.T) {
	for name, tc := range map[string]struct {
		open  bool
		from  int
		bytes int
		timed bool
	}{
		"a large answer":     {true, 0, peers.LargeBytes, true},
		"a small answer":     {true, 0, peers.LargeBytes - 1, false},
		"other blocks":       {true, 1, peers.LargeBytes, false},
		"nothing was pulled": {false, 0, peers.LargeBytes, false},
	} {
		c := newBackup(t)
		c.pulls.byPeer[1] = openPull{open: tc.open, want: message.Fetch{From: c.Root}, sent: c.Now}

		c.deliver(1, c.provenBlockAbove(tc.from, tc.bytes))

		require.Equal(t, tc.timed, !c.traffic[1].pulled.at.IsZero(), name)
	}
}

// Spec N9: an answer to an earlier pull closes the open one, unless the peer will answer that from its log.
func TestWhichLateAnswersAreDropped(t *testing.T) {
	for stable, dropped := range map[message.Seq]bool{0: false, 128: true} {
		c := newBackup(t)
		c.peers.OnStatus(1, &message.Status{Stable: stable})
		c.sendPull(1, needPeerDecided, message.Fetch{From: message.Point{Seq: 1}})

		c.deliver(1, c.provenBlockAbove(0, 0))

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
		c := newBackup(t)

		c.OnFetch(1, &tc.pull)
		c.OnFetch(1, &tc.pull)

		require.Equal(t, tc.dropped, c.Stats.Drops[kernel.DropServed], name)
	}
}

// Spec N9: an outstanding answer delays only a pull of the same blocks.
func TestAnswerIsComingOnlyForTheBlocksThatWerePulled(t *testing.T) {
	c := newBackup(t)
	c.peers.OnStatus(0, &message.Status{Stable: 256})
	c.traffic[0].answerTime = pullSample{clock.Second, c.Now}
	pulled := message.Point{Seq: 1}
	c.pulls.byPeer[0] = openPull{open: true, want: message.Fetch{From: pulled}, first: c.Now, sent: c.Now}

	require.True(t, c.answerIsComing(0, pulled))
	require.False(t, c.answerIsComing(0, message.Point{Seq: 128}))

	c.peers.OnStatus(0, &message.Status{})
	require.False(t, c.answerIsComing(0, pulled), "the peer does not answer from its log")
}

// Spec N9: a member that has timed out ends its backoff only by answering the open pull.
func TestWhichAnswersEndTheBackoff(t *testing.T) {
	for name, tc := range map[string]struct {
		open bool
		from int
		ends bool
	}{
		"the pulled blocks": {true, 0, true},
		"other blocks":      {true, 1, false},
		"no pull is open":   {false, 0, false},
	} {
		c := newBackup(t)
		c.prefetch.notePull(1, 8, message.Point{Seq: 16}, c.Now, clock.Second)
		c.Now = c.Now.Add(2 * clock.Second)
		c.pulls.byPeer[1] = openPull{open: tc.open, want: message.Fetch{From: c.Root}, first: c.Now, sent: c.Now}

		c.deliver(1, c.provenBlockAbove(tc.from, 0))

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
		c := newBackup(t)
		for _, i := range tc.ranges {
			c.sendRangePull(i, &message.Fetch{Want: message.Point{Seq: 1}})
		}
		for _, i := range tc.ordinary {
			c.sendPull(i, needPeerDecided, message.Fetch{})
		}
		c.Now = c.Now.Add(c.Cap)

		c.Arriving(func(id message.ReplicaID) bool { return slices.Contains(tc.sending, int(id)) })

		require.Equal(t, tc.waits, c.prefetch.awaitsAnswer(c.Now), name)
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
		c := newBackup(t)
		c.pullRanges()
		c.prefetch.grace, c.prefetch.block = tc.grace, tc.block

		c.Now = c.Now.Add(4*c.peers.Timeout() + tc.extra - 1)
		require.True(t, c.prefetching(), name)

		c.Now = c.Now.Add(1)
		require.False(t, c.prefetching(), name)
	}
}

// Spec N9: a full window may lack a proof, which no range brings. Stored ranges must not defer its pull.
func TestFullWindowDefersNoPull(t *testing.T) {
	c := newBackup(t)
	c.pullRanges()
	m := c.provenBlocks(c.Root, int(c.High()), 0)
	omitBody(m, c.High())
	c.host.Learn(m)
	require.Equal(t, c.High(), c.Decided().Seq)
	require.True(t, c.prefetching())

	c.host.Learn(c.provenBlockAbove(int(c.High())-1, 0))

	require.False(t, c.prefetching())
}

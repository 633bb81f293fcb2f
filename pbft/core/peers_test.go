package core

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// takeRecipients empties the output, and returns the members that were sent a message of a kind.
func takeRecipients(c *Core, k message.Kind) (list []int) {
	for _, o := range c.out.Send {
		if o.Msg.Kind() == k {
			list = append(list, int(o.To))
		}
	}
	c.out = Output{}
	return list
}

// Spec S1, S3: a replica pulls only a NEW-VIEW that it may still enter, and asks a peer once in an interval.
func TestNewViewIsPulledSparingly(t *testing.T) {
	c := rated(t, 4, 3)
	c.leave(2, nil)
	pulls := func(entered message.View) int {
		c.onStatus(1, &message.Status{Entered: entered, Target: entered})
		return len(takeRecipients(c, message.KindFetchView))
	}
	require.Zero(t, pulls(1))
	require.Equal(t, 1, pulls(2))
	require.Zero(t, pulls(2))

	c.now = c.now.Add(c.timing.repeatInterval())
	require.Equal(t, 1, pulls(2))
}

// Spec S3: a VIEW-CHANGE is not repeated to a peer that has entered its view.
func TestViewChangeIsRepeatedOnlyToThoseWhoWait(t *testing.T) {
	c := rated(t, 4, 3)
	c.leave(1, nil)
	c.onStatus(1, &message.Status{Entered: 1, Target: 1})
	c.out = Output{}

	c.repeat()

	require.Equal(t, []int{0, 2}, takeRecipients(c, message.KindViewChange))
}

// The margin counts the members that have recently answered a ping.
func TestMarginFollowsPongs(t *testing.T) {
	c := rated(t, 4, 3)
	c.ping()
	require.EqualValues(t, -2, c.Status().Margin)

	for i := range 3 {
		c.onStatus(i, &message.Status{Echo: 1})
	}
	require.EqualValues(t, 1, c.Status().Margin)

	c.now = c.now.Add(3 * c.timing.floor)
	require.EqualValues(t, -2, c.Status().Margin)
}

// Spec T2: only the first pong for a recent ping is a sample of the round trip.
func TestWhichPongsAreSamples(t *testing.T) {
	for echo, want := range map[uint64]clock.Duration{20: msec, 19: 0, 18: 0, 21: 0} {
		x, p := timing{nonce: 20}, peer{echo: 19}
		x.pinged[20%pingsKept] = second(1)

		x.onPong(second(1).Add(msec), &p, echo)

		require.Equal(t, want, p.trip, "echo %d", echo)
	}
}

// A status under this replica's own key comes from another process, and is no report of a peer (spec S1).
func TestOwnStatusIsIgnored(t *testing.T) {
	c := rated(t, 4, 3)

	c.onStatus(3, &message.Status{Decided: 9})

	require.Zero(t, c.peers[3].status)
}

// A replica does not count its own power among that of its peers.
func TestPeerPowerExcludesTheReplica(t *testing.T) {
	c := rated(t, 4, 3)

	require.EqualValues(t, 3, c.peerPower(func(*peer) bool { return true }))
}

// Spec G14: a replica has caught up once it has executed the blocks before its epoch, and all but a window of those
// that a weak quorum has decided.
func TestWhenAReplicaHasCaughtUp(t *testing.T) {
	for name, tc := range map[string]struct {
		root, decided message.Seq
		caughtUp      bool
	}{
		"a window behind":   {decided: 256, caughtUp: true},
		"one block further": {decided: 257},
		"below its root":    {root: 128},
	} {
		c := rated(t, 4, 3)
		c.cfg.Root.Seq = tc.root

		c.onStatus(0, &message.Status{Decided: 1000})
		c.onStatus(1, &message.Status{Decided: tc.decided})

		require.Equal(t, tc.caughtUp, c.CaughtUp(), name)
	}
}

// Spec V3: a primary that has lost the PC of its own report does not begin the view from the lower reports of others.
func TestNewViewIncludesThePrimarysReport(t *testing.T) {
	for reported, begins := range map[message.Seq]bool{0: true, 1: false} {
		c := rated(t, 4, 1)
		c.target = 1
		for i := range c.n {
			c.changes.newest[i] = &message.ViewChange{View: 1, Chain: c.cfg.Root.Chain, Signer: message.ReplicaID(i)}
		}
		own := c.changes.newest[c.self]
		own.Rank.Seq = reported

		list, _ := c.chooseNewView(own)

		require.Equal(t, begins, list != nil)
	}
}

// Spec R2, T2: a pong counts only if it answers one of the recent pings. A newcomer takes part after such pongs.
func TestPongNeedsARecentPing(t *testing.T) {
	for name, tc := range map[string]struct {
		nonce, echo, counted uint64
	}{
		"the newest ping":           {nonce: 20, echo: 20, counted: 20},
		"a forgotten ping":          {nonce: 20, echo: 20 - pingsKept},
		"a number that wraps round": {nonce: 1, echo: math.MaxUint64},
	} {
		x, p := timing{nonce: tc.nonce}, peer{}

		x.onPong(second(1), &p, tc.echo)

		require.Equal(t, tc.counted, p.echo, name)
	}
}

// Spec T2: of the round trips that end between two pings, the shortest counts.
func TestShortestPongIsTheSample(t *testing.T) {
	for earlier, want := range map[clock.Duration]clock.Duration{msec: msec, 3 * msec: 2 * msec} {
		x, p := timing{nonce: 1}, peer{trip: earlier}
		x.pinged[1] = second(1)

		x.onPong(second(1).Add(2*msec), &p, 1)

		require.Equal(t, want, p.trip)
	}
}

// Spec S3: a replica that has no NEW-VIEW of its view, as a learner may, repeats none to a peer in an earlier view.
func TestMissingNewViewIsNotRepeated(t *testing.T) {
	c := rated(t, 4, 3)
	c.view, c.target = 1, 1

	c.repeat()

	require.Empty(t, c.out.Send)
}

// Spec R2: a backup that has claimed to be mute may withdraw the claim just before the view ends for it.
func TestCauseWithoutTheMuteBackup(t *testing.T) {
	c := rated(t, 4, 3)
	c.term.overstayed = true

	c.leave(1, &message.Leave{View: 1})

	require.Equal(t, CauseSlow, c.Left()[0].Cause)
}

// Spec S3: a peer gets a vote again only while its status shows that it can use the vote.
func TestWhichVotesAreRepeated(t *testing.T) {
	for name, tc := range map[string]struct {
		status message.Status
		kind   message.Kind
		copies int
	}{
		"an uncertified PREPARE":          {message.Status{Entered: 1}, message.KindPrepare, 1},
		"a certified PREPARE":             {message.Status{Entered: 1, Certified: 1}, message.KindPrepare, 0},
		"a decided PREPARE":               {message.Status{Entered: 1, Decided: 1}, message.KindPrepare, 0},
		"a PREPARE for an earlier view":   {message.Status{Certified: 1}, message.KindPrepare, 1},
		"a PREPARE for a later view":      {message.Status{Entered: 2}, message.KindPrepare, 0},
		"an undecided COMMIT":             {message.Status{}, message.KindCommit, 1},
		"a decided COMMIT":                {message.Status{Decided: 1}, message.KindCommit, 0},
		"a CHECKPOINT that is not stable": {message.Status{}, message.KindCheckpoint, 1},
		"a stable CHECKPOINT":             {message.Status{Stable: 1}, message.KindCheckpoint, 0},
	} {
		c := rated(t, 4, 3)
		c.view, c.target = 1, 1
		c.outbox.prepare = &message.Prepare{Seq: 1}
		c.outbox.commit = &message.Commit{Seq: 1}
		c.outbox.checkpoints = []*message.Checkpoint{{CheckpointBody: message.CheckpointBody{Seq: 1}}}

		c.repeatTo(0, &tc.status)

		require.Len(t, takeRecipients(c, tc.kind), tc.copies, name)
	}
}

// Spec S3, V2: the PC of a VIEW-CHANGE is repeated only to the next primary.
func TestReportedCertIsRepeatedOnlyToThePrimary(t *testing.T) {
	c := rated(t, 4, 3)
	c.pc = &message.PrepareCert{Seq: 1}
	c.leave(1, nil)
	c.out = Output{}

	c.repeat()

	require.Equal(t, []int{1}, takeRecipients(c, message.KindPrepareCert))
}

// Spec B5: a replica that has no block waiting for its executor answers a ping, and is not behind.
func TestIdleReplicaIsNotBehind(t *testing.T) {
	c := startedAtLevel(t, 4, 3, message.BudgetLevel)

	c.onStatus(0, &message.Status{Nonce: 1})

	require.False(t, c.out.Send[0].Msg.(*message.Status).Behind)
}

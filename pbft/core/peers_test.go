package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec S1, S3: a replica pulls only a NEW-VIEW that it may still enter, and asks a peer once in an interval.
func TestNewViewIsPulledSparingly(t *testing.T) {
	c := newSignedBackup(t)
	c.env.Actions.Leave(2, nil)
	pulls := func(entered message.View) int {
		c.onStatus(1, &message.Status{Entered: entered, Target: entered})
		return len(c.takeRecipients(message.KindFetchView))
	}
	require.Zero(t, pulls(1))
	require.Equal(t, 1, pulls(2))
	require.Zero(t, pulls(2))

	c.env.Now = c.env.Now.Add(c.peers.RepeatInterval())
	require.Equal(t, 1, pulls(2))
}

// Spec S3: a VIEW-CHANGE is not repeated to a peer that has entered its view.
func TestViewChangeIsRepeatedOnlyToThoseWhoWait(t *testing.T) {
	c := newSignedBackup(t)
	c.env.Actions.Leave(1, nil)
	c.onStatus(1, &message.Status{Entered: 1, Target: 1})
	c.kernel.Drain()

	c.repeat()

	require.Equal(t, []int{0, 2}, c.takeRecipients(message.KindViewChange))
}

// The margin counts the members that have recently answered a ping.
func TestMarginFollowsPongs(t *testing.T) {
	c := newSignedBackup(t)
	c.ping()
	require.EqualValues(t, -2, c.Status().Margin)

	for i := range 3 {
		c.onStatus(i, &message.Status{Echo: 1})
	}
	require.EqualValues(t, 1, c.Status().Margin)

	c.env.Now = c.env.Now.Add(3 * c.env.Floor)
	require.EqualValues(t, -2, c.Status().Margin)
}

// A status under this replica's own key comes from another process, and is no report of a peer (spec S1).
func TestOwnStatusIsIgnored(t *testing.T) {
	c := newSignedBackup(t)

	c.onStatus(3, &message.Status{Decided: 9})

	require.Zero(t, c.peers.Of(3).Status)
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
		c := newSignedBackup(t)
		c.cfg.Root.Seq = tc.root

		c.onStatus(0, &message.Status{Decided: 1000})
		c.onStatus(1, &message.Status{Decided: tc.decided})

		require.Equal(t, tc.caughtUp, c.CaughtUp(), name)
	}
}

// Spec S3: a replica that has no NEW-VIEW of its view, as a learner may, repeats none to a peer in an earlier view.
func TestMissingNewViewIsNotRepeated(t *testing.T) {
	c := newSignedCore(t, parttest.Options{N: 4, Self: 3}, func(r *Restored) { r.State.View = 1 })

	c.repeat()

	require.Empty(t, c.kernel.Drain().Send)
}

// newVotedBackup returns a backup that has sent a PREPARE, a COMMIT and a CHECKPOINT for block 1 in view 1.
func newVotedBackup(t *testing.T) *signedCore {
	c := newSignedCore(t, parttest.Options{N: 4, Self: 3, Interval: 1}, nil)
	c.host.Enter(1)
	p := c.host.Follow(1)
	c.host.PrepareBy(p, 0, 2)
	c.host.Receive(0, c.host.Cert(p))
	c.Output()
	c.Executed(c.env.Now, Executed{Seq: 1})
	c.Output()
	return c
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
		c := newVotedBackup(t)

		c.repeatTo(0, tc.status)

		require.Len(t, c.takeRecipients(tc.kind), tc.copies, name)
	}
}

// Spec S3, V2: the PC of a VIEW-CHANGE is repeated only to the next primary.
func TestReportedCertIsRepeatedOnlyToThePrimary(t *testing.T) {
	c := newSignedBackup(t)
	c.host.PrepareBy(c.host.Follow(1), 1, 2)
	c.env.Actions.Leave(1, nil)
	c.kernel.Drain()

	c.repeat()

	require.Equal(t, []int{1}, c.takeRecipients(message.KindPrepareCert))
}

// Spec B5: a replica that has no block waiting for its executor answers a ping, and is not behind.
func TestIdleReplicaIsNotBehind(t *testing.T) {
	c := newSignedCore(t, parttest.Options{N: 4, Self: 3, Level: message.BudgetLevel}, nil)

	c.onStatus(0, &message.Status{Nonce: 1})

	require.False(t, c.kernel.Drain().Send[0].Msg.(*message.Status).Behind)
}

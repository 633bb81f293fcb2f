package core_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec D1: Step ignores a client's message that is not for the core, and a message that was verified for other members.
// Neither moves its clock backwards.
func TestStepIgnoresForeignInput(t *testing.T) {
	r := newLone(t, 4, 3)
	health, err := r.w.door.VerifyClient(message.PublicKey{}, &message.FetchHealth{})
	require.NoError(t, err)
	stranger, err := newLone(t, 5, 3).w.door.Verify(4, &message.Status{})
	require.NoError(t, err)
	before := r.core.Fingerprint()

	r.core.Step(r.now, health)
	r.core.Step(r.now.Add(-clock.Millisecond), stranger)

	require.Equal(t, before, r.core.Fingerprint())
	require.Equal(t, [core.DropCount]uint64{core.DropSender: 1}, r.progress().Stats.Drops)
}

// Spec R6: the message that reveals a forgotten vote has no other effect, and the halted replica ignores its executor.
func TestHaltedReplicaMakesNoProgress(t *testing.T) {
	r := newLone(t, 4, 3)
	r.w.cfg.Recall = true
	r.boot(true)
	chain := r.blocksAbove(r.root(), 2)
	r.receiveBodies(chain...)
	r.receive(0, r.commitCert(0, chain[0], 0, 1, 2))
	r.turn()
	r.sync()

	r.receive(0, r.commitCert(0, chain[1], 0, 1, 3))
	require.True(t, r.execute())

	require.Equal(t, chain[0].Point, r.progress().Decided)
	require.Zero(t, r.progress().Applied)
}

// Spec N9, V4: a replica that halts while it catches up sends no more pulls.
func TestHaltedReplicaStopsPrefetching(t *testing.T) {
	r := newLone(t, 4, 3)
	a, b := r.block(0, r.root(), "a"), r.block(0, r.root(), "b")
	r.receiveBodies(a, b)
	r.receive(0, r.commitCert(0, a, 0, 1, 2))
	r.receive(1, &message.Status{Decided: 100})
	r.receive(2, &message.Status{Decided: 100})
	r.finishTurn()
	r.tick(200 * clock.Millisecond)
	pulls := r.progress().Stats.Fetches
	require.Positive(t, pulls)
	r.now = r.now.Add(clock.Second) // the pulls time out
	r.receiveFromEach(&message.Status{Decided: 100}, 1, 2)

	r.receive(0, r.commitCert(0, b, 0, 1, 2))
	r.core.Output()

	require.Equal(t, pulls, r.progress().Stats.Fetches)
}

// Spec T9, V4: a replica that halts does not forward the requests that arrived earlier in the same turn.
func TestHaltedReplicaForwardsNothing(t *testing.T) {
	r := newLone(t, 4, 3)
	a := r.block(0, r.root(), "a")
	b := r.block(0, r.root(), "b")
	r.receiveBodies(a, b)
	r.receive(0, r.commitCert(0, a, 0, 1, 2))
	r.finishTurn()
	r.submit("c")

	r.receive(0, r.commitCert(0, b, 0, 1, 2))
	out := r.core.Output()

	require.ErrorAs(t, out.Fault, new(*core.ForkedError))
	require.Empty(t, out.Send)
}

// Spec T9: the primary of the target view forwards none of its waiting requests to itself.
func TestNextPrimaryForwardsNothingToItself(t *testing.T) {
	r := newLone(t, 4, 1)
	for i := range 600 { // more than the 64 KB that go to all members
		r.submit(fmt.Sprintf("%c%c", 'a'+i/26, 'a'+i%26))
	}
	r.receive(2, r.leaveWith(2, 3))
	r.finishTurn()
	r.sent = nil

	r.tick(clock.Second)
	r.finishTurn()

	require.NotEmpty(t, r.sentKind(message.KindRequests))
	require.Zero(t, r.asked(1, message.KindRequests))
}

// Spec N6: a driver that reports a block out of order, or one that it was never given, has a bug and stops the replica.
func TestExecutionOutOfOrderPanics(t *testing.T) {
	for name, tc := range map[string]struct {
		dispatched int
		reported   message.Seq
	}{
		"a skipped block":    {dispatched: 2, reported: 2},
		"an undecided block": {dispatched: 0, reported: 1},
	} {
		r := newLone(t, 4, 3)
		r.busy = true
		chain := r.blocksFromRoot("a", 2)
		r.commitBlocks(chain...)
		if tc.dispatched > 0 {
			r.decideBlocks(chain[:tc.dispatched]...)
		}

		require.Panics(t, func() { r.core.Executed(r.now, core.Executed{Seq: tc.reported}) }, name)
	}
}

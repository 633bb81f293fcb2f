package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// unauthenticated returns a configuration in which backups cannot forward requests (spec X6).
func unauthenticated(powers ...uint64) Config {
	cfg := config(powers...)
	cfg.Unsigned = true
	return cfg
}

// Once f+1 members have entered a view, new requests go to its primary, and those that only the old primary had follow
// at once. Broadcast requests are not sent again.
func TestNewPrimaryIsFollowed(t *testing.T) {
	b, x := opened(t, unauthenticated(1, 1, 1, 1))
	b.pass(b.cfg.RetryMin)
	_, again := b.turn()
	require.Equal(t, []*Call{x}, again)
	y := b.submitted("another")
	b.flow.limit = 2
	b.turn()
	require.True(t, x.broadcast && y.target == 0)

	require.False(t, b.noteView(3, 2, b.now), "one member may say what it likes")
	b.pass(clock.Millisecond)
	_, again = b.turn()
	require.Empty(t, again)
	require.True(t, b.noteView(1, 2, b.now))
	_, again = b.turn()
	require.Equal(t, []*Call{y}, again)
	require.True(t, y.target == 2 && !y.broadcast && y.tries == 1)
	require.False(t, b.noteView(2, 2, b.now), "that is no news")
	_, again = b.turn()
	require.Empty(t, again)

	z := b.submitted("a third")
	b.turn()
	require.Equal(t, 2, z.target)
	b.answer(0, done(y, "result"))
	b.answer(1, done(y, "result"))
	require.True(t, isSettled(y))
}

// A new primary resets the flow limit, and the duration of the view change is not measured as latency. The earlier
// latency is kept as an estimate.
func TestNewPrimaryBeginsAnew(t *testing.T) {
	b, x := opened(t, unauthenticated(1, 1, 1, 1))
	b.flow.sample(200 * clock.Millisecond)
	timeout := b.retryTimeout(1)
	b.flow.timedOut()
	require.True(t, timeout > b.cfg.RetryMin && b.flow.limit < b.cfg.Window)
	x.target = 1 // it waits for the new primary there
	b.pass(2 * clock.Second)
	b.noteView(1, 1, b.now)
	b.noteView(2, 1, b.now)
	require.Equal(t, b.cfg.Window, b.flow.limit)
	b.answered(x)
	require.Equal(t, timeout, b.retryTimeout(1))
}

// Answers to the old primary's requests may arrive after the view change, with a lower latency than the new primary's.
// The old primary must not become the target again, because it cannot forward requests (spec X6).
func TestFastFormerPrimaryIsLeft(t *testing.T) {
	b, x := opened(t, unauthenticated(1, 1, 1, 1))
	b.route.members[2].latency = clock.Second
	b.noteView(1, 2, b.now)
	b.noteView(3, 2, b.now)
	require.Equal(t, 2, b.route.best)
	x.target, x.broadcast = 0, false
	b.answered(x)
	require.Equal(t, 2, b.route.best)

	b.route.hit(0, clock.Millisecond, b.now)
	require.Equal(t, 2, b.route.best, "even if the answer counts as a sample")
}

// The client's view is the highest that a weak quorum reports, counted by voting power. It never decreases.
func TestEnteredViewNeedsWeakQuorum(t *testing.T) {
	b := newBench(t, unauthenticated(3, 1, 1, 2)) // f = 2
	for _, step := range []struct {
		member int
		says   message.View
		want   message.View
	}{
		{1, 9, 0}, {3, 5, 5}, {2, 7, 5}, {0, 6, 6}, {0, 4, 6}, {0, 8, 8},
	} {
		b.noteView(step.member, step.says, b.now)
		require.Equal(t, step.want, b.view, "%+v", step)
	}
}

// Where backups forward requests, a client leaves a primary as soon as f+1 members report that it was replaced. The
// link of a paused primary stays up, so only timeouts would tell otherwise (spec X2).
func TestReplacedPrimaryIsLeft(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.route.members[0].lastReply = b.now
	require.False(t, b.noteView(1, 2, b.now), "one member may be faulty")
	require.Equal(t, 0, b.route.best)
	require.True(t, b.noteView(2, 2, b.now))
	_, again := b.turn()
	require.Equal(t, []*Call{x}, again)
	require.True(t, x.target == 2 && !x.broadcast)
	for range 8 * probeRequests {
		b.now = b.now.Add(probeEvery / probeRequests)
		target, _ := b.route.pick(probeWaited, b.now)
		require.NotEqual(t, 0, target, "the former primary is probed although it is silent")
	}
}

// A new primary also gets what was sent to a backup, which may forward only a ration (spec X2).
func TestNewPrimaryGetsWhatABackupHad(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.route.choose(3, b.now)
	y := b.submitted("through the backup")
	b.turn()
	require.Equal(t, 3, y.target)

	b.noteView(1, 1, b.now)
	b.noteView(2, 1, b.now)
	_, again := b.turn()

	require.Len(t, again, 2)
	require.Equal(t, []int{1, 1, 1}, []int{x.target, y.target, b.route.best})
}

// A broadcast request to which the new primary replied "busy" is sent to it again, because the backups wait for it and
// cannot forward it (spec X6, T1).
func TestNewPrimaryGetsRequestsItRefused(t *testing.T) {
	b, x := opened(t, unauthenticated(1, 1, 1, 1))
	b.pass(b.cfg.RetryMin)
	b.turn()
	require.True(t, x.broadcast)
	b.answer(2, coded(x, message.ReplyBusy))
	b.noteView(1, 2, b.now)
	b.noteView(3, 2, b.now)
	_, again := b.turn()
	require.Equal(t, []*Call{x}, again)
	require.True(t, x.target == 2 && !x.broadcast)
}

// Requests that have waited for a view change do not drive the client from the new primary. Even if it returns to the
// former one, it does not rely on what that had been sent.
func TestFormerPrimaryHoldsNothing(t *testing.T) {
	b, calls := working(t, 2)
	b.route.members[1].latency = clock.Second
	b.noteView(1, 1, b.now)
	b.noteView(2, 1, b.now)

	b.route.members[0].wins = winsMin
	b.answered(calls[0])
	require.Equal(t, 1, b.route.best)

	b.route.choose(0, b.now)
	_, again := b.turn()
	require.Len(t, again, 1)
}

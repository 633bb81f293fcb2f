package caller

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// A primary that closes its link again and again has no more requests broadcast than one that ignores them (spec H4).
func TestReconnectingPrimaryCausesFewBroadcasts(t *testing.T) {
	b, calls := working(t, 3*broadcastMax)
	copies := 0
	for range 10 {
		b.LinkDown(0, b.now)
		_, again := b.turn()
		copies += len(again)
		b.LinkUp(0, b.now)
	}
	require.Equal(t, len(calls), copies, "each is sent once more")
	require.Len(t, slices.DeleteFunc(calls, func(x *Call) bool { return !x.broadcast }), broadcastMax)
}

// A faulty backup must not be able to lift the flow limit of a client that has sent it nothing (spec H4).
func TestUnusedLinkKeepsTheFlowLimit(t *testing.T) {
	b, _ := working(t, 8)
	b.flow.timedOut()
	limited := b.flow
	b.LinkDown(3, b.now)
	require.Equal(t, limited, b.flow)
}

// A backup whose link closes is replaced as the target at once, and the flow limit that it has caused ends (spec H4).
func TestClosedTargetIsReplaced(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	x.target, b.route.best = 3, 3
	b.flow.timedOut()
	b.LinkDown(3, b.now)
	_, again := b.turn()
	require.Equal(t, []*Call{x}, again)
	require.True(t, x.target == 0 && !x.broadcast)
	require.Equal(t, b.cfg.Window, b.flow.limit)
}

// Answers to what a member received before its link closed do not make it the target again (spec H4).
func TestLateAnswersDoNotChooseAClosedLink(t *testing.T) {
	b, _ := opened(t, config(1, 1, 1, 1))
	b.LinkDown(0, b.now)
	b.route.hit(b.route.best, clock.Second, b.now)
	b.route.hit(0, 1, b.now)
	require.NotZero(t, b.route.best, "a fast answer")

	b, _ = opened(t, config(1, 1, 1, 1))
	b.route.miss(0, false, b.now)
	b.LinkDown(0, b.now)
	b.route.takeBackMiss(0, b.now)
	require.NotZero(t, b.route.best, "an answer that was overdue")
}

// Each new link replies until it is told otherwise. A member that the client does not rely on must not be able to make
// all others reply by reconnecting, whereas the loss of a replier does that (spec H4).
func TestOnlyANeededReplierIsReplaced(t *testing.T) {
	w := newCrowd(t, 0, 1, 1, 1, 1)
	spare := slices.IndexFunc(w.repliers.members, func(m replier) bool { return m.quiet })
	w.LinkUp(spare, w.now)
	w.LinkDown(spare, w.now)
	require.Empty(t, w.repliers.due)
	w.LinkDown(0, w.now)
	require.Len(t, w.repliers.due, 1, "the other quiet member")
}

// If requests queue in the cluster, the loss of a replier repeats only those that are known to be executed (spec H4).
func TestLostReplierRepeatsNoQueuedRequests(t *testing.T) {
	for latency, repeated := range map[clock.Duration]bool{RetryMin: true, 2 * RetryMin: false} {
		w := newCrowd(t, 0, 1, 1, 1, 1)
		repliers := w.replying()
		executed := w.submitted("executed")
		waiting := w.submitted("waiting")
		w.turn()
		w.answer(repliers[0], done(executed, ""))
		w.window.latency = latency

		w.LinkDown(repliers[1], w.now)

		require.True(t, executed.askedRest)
		require.Equal(t, repeated, waiting.askedRest)
	}
}

// An earlier copy does not delay the one that the backups need to suspect a crashed primary (spec H4).
func TestClosedPrimaryEndsThePauseOfCopies(t *testing.T) {
	w := loaded(t, 4)
	w.window.latency = clock.Second
	w.noteCopy(w.inFlight.front, w.now)

	w.LinkDown(0, w.now)
	w.turn()

	require.Equal(t, long, w.bytes[2])
}

// A client that has waited for long does not broadcast at the moment at which all others lose the primary too.
func TestCrowdIsScatteredWhenThePrimaryCloses(t *testing.T) {
	w := newOneThread(t, func(cfg *Config) {
		cfg.Jitter = func(d clock.Duration) clock.Duration { return d + d/8 }
	})
	require.NoError(t, w.Submit(&Op{Data: make([]byte, long)}))
	w.silence(5 * clock.Second)

	w.LinkDown(0, w.now)
	w.silence(2 * clock.Second)
	require.Zero(t, w.bytes[2])

	w.turn()
	require.Equal(t, long, w.bytes[2])
}

// A primary cannot postpone a request's timeout by closing its link.
func TestClosedPrimaryPostponesNoTimeout(t *testing.T) {
	w := loaded(t, 1, func(cfg *Config) {
		cfg.Jitter = func(d clock.Duration) clock.Duration { return d + d/4 }
	})
	x := w.inFlight.front
	due := x.due

	w.LinkDown(0, w.now.Add(9*clock.Second))

	require.Equal(t, due, x.due)
}

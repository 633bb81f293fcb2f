package virtual

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// attackLength is how long a faulty member keeps a distant one behind, before it stops.
const attackLength = 10 * time.Second

// withDistantMember returns a cluster under load, of which three members are in one room and the last is at a distance.
func withDistantMember(t *testing.T, interval int, distance time.Duration) *world {
	t.Helper()
	load := &benchmarks.Load{Clients: 8, Outstanding: 1000, Payload: 8, Rate: 1000, For: attackLength + time.Minute}
	w, err := newWorld(Config{Signed: true, Interval: interval, Delay: 250 * time.Microsecond, Term: time.Hour}, load)
	require.NoError(t, err)
	w.replicas[3].away = distance
	require.NoError(t, w.connect(t.Context()))
	return w
}

// stallAfterStarving has the primary send a distant member nothing, and then stop.
func stallAfterStarving(t *testing.T, interval int, distance time.Duration) time.Duration {
	t.Helper()
	w := withDistantMember(t, interval, distance)
	primary, distant := w.replicas[0], w.replicas[3]
	primary.tamper = func(to *replica, p *packet) *packet {
		if to == distant {
			return nil
		}
		return p
	}
	stall := stallWithout(t, w, primary)
	t.Logf("interval %d, distance %v: a stall of %v after %d blocks", interval, distance, stall, w.replicas[1].app.Point().Seq)
	return stall
}

// stallAfterLateAnswers has a backup delay its answers to a member that is 25 ms away and was offline briefly, and then stop.
func stallAfterLateAnswers(t *testing.T, interval int, delay time.Duration) time.Duration {
	t.Helper()
	w := withDistantMember(t, interval, 25*time.Millisecond)
	backup, distant := w.replicas[2], w.replicas[3]
	backup.dawdle = func(v message.Verified) time.Duration {
		if v.Message().Kind() == message.KindFetch {
			return delay
		}
		return 0
	}
	w.after(time.Second, func() { distant.failing = benchmarks.Isolation })
	w.after(1500*time.Millisecond, func() { distant.failing = "" })
	stall := stallWithout(t, w, backup)
	t.Logf("interval %d, answers %v late: a stall of %v", interval, delay, stall)
	return stall
}

// stallWithout stops the faulty member at the end of its attack. It returns how long the cluster, which now needs the distant
// member, decides nothing.
func stallWithout(t *testing.T, w *world, faulty *replica) time.Duration {
	t.Helper()
	witness := w.replicas[1]
	w.after(attackLength, faulty.die)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var stall time.Duration
	var watch func(view message.View, last message.Seq)
	watch = func(view message.View, last message.Seq) {
		const step = 10 * time.Millisecond
		const inFlight = 2 // blocks that may have been undecided
		hasPrimary := witness.filter.View > view || faulty != w.replicas[0]
		if hasPrimary && witness.app.Point().Seq > last+inFlight {
			stop()
			return
		}
		stall += step
		w.after(step, func() { watch(view, last) })
	}
	w.after(attackLength, func() { watch(witness.filter.View, witness.app.Point().Seq) })
	require.ErrorIs(t, w.drive(ctx), context.Canceled, "the cluster does not recover")
	require.NoError(t, w.wrong)
	return stall
}

// Spec N9: an answer to a pull ends at a checkpoint, so at short intervals a distant member needs many pulls in flight to keep up.
func TestStarvedMemberKeepsUpAtShortIntervals(t *testing.T) {
	longtest.Slow(t)
	for _, interval := range longtest.Pick([]int{2}, []int{1, 2, 3, 4, 6, 8}) {
		require.LessOrEqual(t, stallAfterStarving(t, interval, 25*time.Millisecond), 2*time.Second, "interval %d", interval)
	}
}

// The threat model has these figures. A member that is too distant for interval 1 keeps up at the default interval.
func TestVeryDistantMemberNeedsALongerInterval(t *testing.T) {
	longtest.Only(t)
	stallAfterStarving(t, 1, 100*time.Millisecond)
	require.LessOrEqual(t, stallAfterStarving(t, 128, 100*time.Millisecond), 2*time.Second)
}

// The threat model has these figures. A faulty backup's late answers hold up fewer blocks at the default interval.
func TestLateAnswersNeedALongerInterval(t *testing.T) {
	longtest.Only(t)
	for _, delay := range []time.Duration{100 * time.Millisecond, 500 * time.Millisecond} {
		stallAfterLateAnswers(t, 1, delay)
		require.LessOrEqual(t, stallAfterLateAnswers(t, 128, delay), 2*time.Second)
	}
}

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

// stallAfterStarving has the primary send a distant member nothing for ten seconds, and then stop. It returns how long the
// cluster, which now needs that member, decides nothing.
func stallAfterStarving(t *testing.T, interval int, distance time.Duration) time.Duration {
	t.Helper()
	const length = 10 * time.Second
	load := &benchmarks.Load{Clients: 8, Outstanding: 1000, Payload: 8, Rate: 1000, For: length + time.Minute}
	w, err := newWorld(Config{Signed: true, Interval: interval, Delay: 250 * time.Microsecond, Term: time.Hour}, load)
	require.NoError(t, err)
	primary, witness, distant := w.replicas[0], w.replicas[1], w.replicas[3]
	distant.away = distance
	require.NoError(t, w.connect(t.Context()))
	primary.tamper = func(to *replica, p *packet) *packet {
		if to == distant {
			return nil
		}
		return p
	}
	w.after(length, primary.die)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var stall time.Duration
	var watch func(view message.View, last message.Seq)
	watch = func(view message.View, last message.Seq) {
		const step = 10 * time.Millisecond
		if witness.filter.View > view && witness.app.Point().Seq > last+2 { // two blocks may have been in flight
			stop()
			return
		}
		stall += step
		w.after(step, func() { watch(view, last) })
	}
	w.after(length, func() { watch(witness.filter.View, witness.app.Point().Seq) })
	require.ErrorIs(t, w.drive(ctx), context.Canceled, "the cluster does not recover")
	require.NoError(t, w.wrong)
	t.Logf("interval %d, distance %v: a stall of %v after %d blocks", interval, distance, stall, witness.app.Point().Seq)
	return stall
}

// Spec N9: an answer to a pull ends at a checkpoint, so at interval 1 a distant member needs many pulls in flight to keep up.
func TestStarvedMemberKeepsUpAtIntervalOne(t *testing.T) {
	longtest.Slow(t)
	require.LessOrEqual(t, stallAfterStarving(t, 1, 25*time.Millisecond), 2*time.Second)
}

// The threat model has these figures. A member that is too distant for interval 1 keeps up at the default interval.
func TestVeryDistantMemberNeedsALongerInterval(t *testing.T) {
	longtest.Only(t)
	stallAfterStarving(t, 1, 100*time.Millisecond)
	require.LessOrEqual(t, stallAfterStarving(t, 128, 100*time.Millisecond), 2*time.Second)
}

package httpgateway

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

func TestLeastLatencyIsForgottenWithoutACrowd(t *testing.T) {
	var b baseline
	now := clock.At(1)
	b.note(now, time.Millisecond, true, false)

	for range 30 {
		now = now.Add(time.Second)
		b.note(now, 100*time.Millisecond, true, false)
	}

	require.Equal(t, 150*time.Millisecond+queueTime, b.target(now))
}

func TestFullQueueDoesNotKeepRaisingTheTarget(t *testing.T) {
	var b baseline
	now := clock.At(1)
	b.note(now, time.Millisecond, true, false)
	usual := b.target(now)

	for range 200 {
		now = now.Add(time.Second)
		b.note(now, max(80*time.Millisecond, b.target(now)+time.Millisecond), false, true)
		require.LessOrEqual(t, b.target(now), 90*time.Millisecond)
	}

	require.Equal(t, usual, b.target(now.Add(raiseTime)))
}

func TestRaiseEndsWithTheDisturbance(t *testing.T) {
	var b baseline
	now := clock.At(1)
	b.note(now, time.Millisecond, true, false)
	for range 30 {
		now = now.Add(time.Second)
		b.note(now, time.Second, false, true)
	}

	b.note(now, 80*time.Millisecond, false, true)

	require.Equal(t, 90*time.Millisecond, b.target(now))
}

func TestOnlyTheUsualCallsOfTheOthersSteer(t *testing.T) {
	var l latencies
	steers := func(kind callKind, withinShare bool, latency time.Duration) bool {
		c := call{kind: kind, answered: true, withinShare: withinShare}
		now := clock.At(int64(time.Hour))
		c.pass.Entered = now.Add(-latency)
		return l.note(now, &c, false) > 0
	}
	require.True(t, steers(kindOperation, true, 50*time.Millisecond))
	require.False(t, steers(kindQuery, true, time.Millisecond))
	require.False(t, steers(kindQuery, false, time.Second))
	require.True(t, steers(kindQuery, true, time.Second))
}

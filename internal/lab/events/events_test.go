package events_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
)

func TestQueueIsAStableSort(t *testing.T) {
	type event struct{ at, number int64 }
	var q events.Queue[event]
	var want []event
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range int64(2000) {
		at, ok := q.Next()
		require.Equal(t, len(want) > 0, ok)
		if ok && rng.Int64N(2000) < i { // the queue first grows and then empties
			require.Equal(t, clock.At(want[0].at), at)
			require.Equal(t, want[0], q.Pop())
			want = want[1:]
			continue
		}
		e := event{rng.Int64N(20), i}
		q.Push(clock.At(e.at), e)
		want = append(want, e)
		slices.SortStableFunc(want, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	}
}

func TestAlarmRingsOnceAtTheEarliestDeadline(t *testing.T) {
	var q events.Queue[func()]
	var a events.Alarm
	var rung []int64
	for _, at := range []int64{0, 5, 7, 3, 3} {
		a.Set(clock.At(at), q.Push, func() { rung = append(rung, at) })
	}
	q.Pop()()
	q.Pop()()
	_, more := q.Next()
	require.False(t, more)
	require.Equal(t, []int64{3}, rung)
}

func TestTimerRingsOnlyAtItsNewestDeadline(t *testing.T) {
	for newest, want := range map[int64][]clock.Instant{0: nil, 3: {clock.At(3)}, 7: {clock.At(7)}} {
		var q events.Queue[func()]
		var timer events.Timer
		var now clock.Instant
		var rung []clock.Instant
		for _, at := range []int64{5, newest} {
			timer.Reset(clock.At(at), func() clock.Instant { return now }, q.Push, func() { rung = append(rung, now) })
		}
		for at, ok := q.Next(); ok; at, ok = q.Next() {
			now = at
			q.Pop()()
		}
		require.Equal(t, want, rung)
	}
}

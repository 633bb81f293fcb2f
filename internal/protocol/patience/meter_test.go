package patience

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

const (
	milli      = clock.Millisecond
	meterFloor = 500 * milli
	usual      = 100 * milli // the latency under the previous primary
	allowed    = 2*usual + meterFloor/8
	pingTrip   = 10 * milli
)

// waiter owns a meter. Its pings are answered after pingTrip, unless it is cut off.
type waiter struct {
	Meter

	now, heard, answerAt clock.Instant
	cutOff               bool
	pings                int
}

// newWaiter returns a waiter that has seen the usual latency under one primary, and now has another.
func newWaiter() *waiter {
	w := &waiter{Meter: NewMeter(meterFloor), now: clock.At(1)}
	w.request(usual)
	w.NewPrimary(clock.Instant{}, w.now)
	return w
}

func (w *waiter) check(since clock.Instant) Verdict {
	if !w.answerAt.IsZero() && !w.now.Before(w.answerAt) && !w.cutOff {
		w.heard = w.now
		w.answerAt = clock.Instant{}
	}
	v := w.Check(w.now, Wait{Since: since, First: meterFloor}, func() clock.Instant { return w.heard })
	if v.Ping {
		w.pings++
		w.answerAt = w.now.Add(pingTrip)
	}
	return v
}

// await waits for a request until it has the given age, and returns its ages at the complaints. It checks only when the
// meter asks for that, or a ping is answered.
func (w *waiter) await(since clock.Instant, age clock.Duration) (complaints []clock.Duration) {
	end := since.Add(age)
	for w.now.Before(end) {
		v := w.check(since)
		if v.Complain {
			complaints = append(complaints, w.now.Sub(since))
		}
		next := end
		for _, at := range []clock.Instant{v.Next, w.answerAt} {
			if at.After(w.now) && at.Before(next) {
				next = at
			}
		}
		w.now = next
	}
	return complaints
}

func (w *waiter) answer(since clock.Instant) {
	w.heard = w.now
	w.Answered(since, w.now)
	w.check(clock.Instant{})
}

// request is like await for a new request, which is then answered.
func (w *waiter) request(latency clock.Duration) (complaints []clock.Duration) {
	since := w.now
	complaints = w.await(since, latency)
	w.answer(since)
	return complaints
}

func TestComplaintsBeginAfterAFloorOfLatenessAndBackOff(t *testing.T) {
	w := newWaiter()
	first := allowed + pingTrip + meterFloor

	complaints := w.request(9 * clock.Second)

	require.Equal(t, []clock.Duration{first, first + 1010*milli, first + 3020*milli, first + 7030*milli}, complaints)
}

func TestFirstViewHasItsOwnAllowance(t *testing.T) {
	w := &waiter{Meter: NewMeter(meterFloor), now: clock.At(1)}

	require.Equal(t, []clock.Duration{2*meterFloor + pingTrip}, w.request(3*meterFloor))
}

func TestPromptPrimaryCausesNoPing(t *testing.T) {
	w := newWaiter()
	for range 1000 {
		require.Empty(t, w.request(allowed))
	}
	require.Zero(t, w.pings)
}

// A primary cannot stretch the allowance by slowing down gradually, nor stay late by less than a floor each time.
func TestLatenessAccumulates(t *testing.T) {
	w := newWaiter()
	latency := usual
	for len(w.request(latency)) == 0 {
		latency += latency / 50
		require.Less(t, latency, 2*allowed)
	}
	require.Greater(t, latency, allowed)
}

func TestLatenessFades(t *testing.T) {
	w := newWaiter()
	for range 100 {
		require.Empty(t, w.request(allowed+meterFloor/2))
		w.now = w.now.Add(4 * meterFloor)
	}
}

func TestOwnPauseDoesNotCount(t *testing.T) {
	for _, pause := range []clock.Duration{allowed + milli, meterFloor, 2 * meterFloor, 60 * clock.Second} {
		w := newWaiter()
		for range 100 {
			since := w.now
			w.check(since)
			w.now = w.now.Add(pause)

			require.Empty(t, w.await(since, pause+pingTrip), pause)
			w.answer(since)
		}
	}
}

// The request reaches the cluster only when the links are back, and then takes its usual time.
func TestOutageDoesNotCount(t *testing.T) {
	for outage := 50 * milli; outage < 60*clock.Second; outage += outage / 8 {
		w := newWaiter()
		since := w.now
		w.cutOff = true
		require.Empty(t, w.await(since, outage), outage)

		w.cutOff = false
		require.Empty(t, w.await(since, outage+usual), outage)
		require.Less(t, w.pings, 14, "they back off")
	}
}

func TestOutageOfALateRequestCountsBriefly(t *testing.T) {
	w := newWaiter()
	since := w.now
	w.await(since, allowed+2*pingTrip)

	w.cutOff = true

	require.Empty(t, w.await(since, 60*clock.Second))
}

func TestWaitBeforeAViewRaisesTheAllowance(t *testing.T) {
	w := newWaiter()
	since := w.now
	w.now = w.now.Add(clock.Second)
	w.NewPrimary(since, w.now)

	complaints := w.await(since, 4*clock.Second)

	require.Equal(t, []clock.Duration{3*clock.Second + meterFloor/8 + pingTrip + meterFloor}, complaints)
}

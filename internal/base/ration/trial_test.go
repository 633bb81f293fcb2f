package ration

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// crowd runs for some time. In each period, a new key sends more than any ration, and the established client sends what
// work returns, which may depend on whether the new key was served at once. crowd returns the share of such periods.
func (f *fixture) crowd(d clock.Duration, work func(lifted bool) int) float64 {
	periods, lifted := int(d/period), 0
	for range periods {
		served := f.fromClient(f.now, key(int(f.now.Nanos()/int64(period))), 20_000) == 0
		if served {
			lifted++
		}
		units := work(served)
		f.current.requests += units
		f.current.watched += units
		f.pass(period)
	}
	return float64(lifted) / float64(periods)
}

func (f *fixture) establish(work int) {
	f.client(regular, work)
	f.pass(period)
}

// New clients do not wait while the established ones keep their rate, however high or irregular that is (spec D2).
func TestRationIsLiftedWhileNobodySuffers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for _, usual := range []int{2, 25, 250, 5000} {
		arrivals := func(bool) (count int) { // of independent clients
			for at := random.ExpFloat64(); at < float64(usual); at += random.ExpFloat64() {
				count++
			}
			return count
		}
		f := newFixture(t)
		f.establish(usual)

		require.InDelta(t, 1, f.crowd(trialTime, arrivals), 0, "beside %d requests in a period", usual)
	}
}

// A flood that slows the established clients down gets one period in twenty.
func TestRationAppliesOnceClientsSuffer(t *testing.T) {
	for _, usual := range []int{250, 5000} {
		f := newFixture(t)
		f.establish(usual)

		lifted := f.crowd(100*clock.Second, func(lifted bool) int { return either(lifted, usual/3, usual) })

		require.Less(t, lifted, 0.06)
	}
}

// A flood that does less harm is stopped later, so that the established clients lose less than a tenth in any case.
func TestMildFloodIsBounded(t *testing.T) {
	const usual = 5000
	for loss := 0.02; loss < 1; loss += 0.02 {
		f := newFixture(t)
		f.establish(usual)

		lifted := f.crowd(100*clock.Second, func(lifted bool) int { return either(lifted, int(usual*(1-loss)), usual) })

		require.Less(t, lifted*loss, 0.1, "if the flood takes %.2f", loss)
	}
}

// A client that becomes busy during a flood has no rate to compare with, until the trial ends.
func TestClientThatArrivesDuringAFloodIsProtected(t *testing.T) {
	f := newFixture(t)
	f.establish(1)
	work := func(lifted bool) int { return either(lifted, 20, 500) }
	f.crowd(trialTime+measureTime, work)

	require.Less(t, f.crowd(100*clock.Second, work), 0.06)
}

// Clients that have left no longer hold up the crowd that has replaced them.
func TestHoldEndsWithTheClientsThatSuffered(t *testing.T) {
	f := newFixture(t)
	f.suffer()
	f.client(key(1), 0)
	f.pass(probationStep)
	f.client(key(1), 1)

	require.Zero(t, f.client(key(2), 4096))
}

// Nobody sleeps through the beginning of the next trial.
func TestWaitEndsWithTheHold(t *testing.T) {
	f := newFixture(t)
	f.suffer()
	f.trial.next = f.now.Add(period)

	require.Equal(t, period, f.client(key(1), 4096))
}

// besideFlood runs a flood of new keys for 200 s. Every 10 ms, the established client sends what work returns. Its
// argument lifted says whether the flood was served at once. The result is the share of the steps with a busy client
// in which that was so.
func (f *fixture) besideFlood(work func(tick int, lifted bool) (units int, busy bool)) float64 {
	const tick = 10 * clock.Millisecond
	var busyTicks, liftedTicks int
	for i := range int(200 * clock.Second / tick) {
		lifted := f.fromClient(f.now, key(i/10), 2000) == 0
		units, busy := work(i, lifted)
		f.client(regular, units)
		if busy {
			busyTicks++
			liftedTicks += either(lifted, 1, 0)
		}
		f.pass(tick)
	}
	return float64(liftedTicks) / float64(busyTicks)
}

// A flood is held beside a client that pauses between its bursts.
func TestClientWithPausesIsProtected(t *testing.T) {
	f := newFixture(t)

	lifted := f.besideFlood(func(tick int, lifted bool) (int, bool) {
		if tick%1000 >= 850 { // a pause of 1.5 s in every 10 s
			return 0, false
		}
		return either(lifted, 1, 20), true
	})

	require.Less(t, lifted, 0.2)
}

// A flood that delays the replies to established clients by more than a second is held like a milder one.
func TestSevereFloodIsHeld(t *testing.T) {
	f := newFixture(t)
	f.establish(1000)
	replyAt := 0

	lifted := f.besideFlood(func(tick int, lifted bool) (int, bool) {
		if tick < replyAt {
			return 0, true
		}
		replyAt = tick + either(lifted, 120, 1)
		return 20, true
	})

	require.Less(t, lifted, 0.2)
}

func either(first bool, a, b int) int {
	if first {
		return a
	}
	return b
}

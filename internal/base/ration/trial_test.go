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
		f.current.requests += work(served)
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

// Clients that have left no longer hold up the next crowd.
func TestHoldEndsWithTheClientsThatSuffered(t *testing.T) {
	f := newFixture(t)
	f.suffer()
	f.pass(2 * period)
	f.establish(1)

	require.Zero(t, f.client(key(1), 4096))
}

// Nobody sleeps through the beginning of the next trial.
func TestWaitEndsWithTheHold(t *testing.T) {
	f := newFixture(t)
	f.suffer()
	f.trial.next = f.now.Add(period)

	require.Equal(t, period, f.client(key(1), 4096))
}

func either(first bool, a, b int) int {
	if first {
		return a
	}
	return b
}

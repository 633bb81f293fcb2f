package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const long = 60_000

// loaded returns a client that is used to long operations, and has just sent some.
func loaded(t *testing.T, operations int, changes ...func(*Config)) *oneThread {
	w := newOneThread(t, changes...)
	w.usualBytes = operations * long
	w.window.bytes = operations * long
	for range operations {
		require.NoError(t, w.Submit(&Op{Data: make([]byte, long)}))
	}
	w.turn()
	return w
}

// silence lets time pass without any reply.
func (w *oneThread) silence(d clock.Duration) {
	end := w.now.Add(d)
	for next := w.turn(); next.Before(end); next = w.turn() {
		w.now = next
	}
	w.now = end
}

// During an outage, the bytes of a client's copies grow with the logarithm of the time (spec X2).
func TestOutageCausesFewCopies(t *testing.T) {
	for operations, most := range map[int]int{1: 5, 4: 9, 32: 24} {
		w := loaded(t, operations)

		w.silence(60 * clock.Second)

		require.LessOrEqual(t, w.bytes[1], most*long, "%d operations", operations)
		require.GreaterOrEqual(t, w.bytes[1], 2*long, "a copy may be lost")
	}
}

// A RetryMax that the user has set is a strict bound.
func TestOnlyTheDefaultRetryMaxStretches(t *testing.T) {
	w := loaded(t, 1, func(cfg *Config) { cfg.RetryMax = RetryMax })
	for range 10 {
		before := w.bytes[1]
		w.silence(RetryMax)
		require.Greater(t, w.bytes[1], before)
	}
}

// The target gets no second copy of requests that have timed out, unless its link has been replaced.
func TestTargetGetsNothingThatItHolds(t *testing.T) {
	w := loaded(t, 8)
	w.silence(RetryMin + 1)
	require.Positive(t, w.deferred.len)

	w.flow.limit = 4
	w.turn()
	require.Equal(t, 8*long, w.bytes[0])

	w.LinkUp(0, w.now)
	w.flow.limit = 8
	w.turn()
	require.Equal(t, 16*long, w.bytes[0])
}

// A member whose link has not taken the previous copy gets the next one a whole timeout after that has left. It cannot
// keep copies from the others.
func TestBackoffBeginsWhenTheCopyHasLeft(t *testing.T) {
	congested := []int{2}
	w := loaded(t, 1, func(cfg *Config) {
		cfg.RetryMax = RetryMin
		cfg.Congested = func() []int { return congested }
	})
	w.silence(5*RetryMin + 1)
	require.Equal(t, 5*long, w.bytes[1])
	require.Equal(t, long, w.bytes[2])

	congested = nil
	w.silence(RetryMin)
	require.Equal(t, long, w.bytes[2])

	w.silence(RetryMin)
	require.Equal(t, 2*long, w.bytes[2])
}

// Only a client that has waited for longer than the window allows delays its requests to a new primary.
func TestCrowdIsScatteredAfterAViewChange(t *testing.T) {
	for waited, delay := range map[clock.Duration]clock.Duration{clock.Second: 0, 5 * clock.Second: 2 * clock.Second} {
		w := newOneThread(t, func(cfg *Config) {
			cfg.Jitter = func(d clock.Duration) clock.Duration { return d + d/8 }
		})
		require.NoError(t, w.Submit(&Op{Data: make([]byte, long)}))
		w.silence(waited)

		w.noteView(1, 1, w.now)
		w.noteView(2, 1, w.now)
		w.silence(delay)
		require.Equal(t, delay == 0, w.bytes[1] > 0)

		w.turn()
		require.Equal(t, [4]int{long, long}, w.bytes)
	}
}

// The primary gets a request whose target is a backup, because it may refuse what that forwards (spec T10).
func TestPrimaryGetsEveryRequest(t *testing.T) {
	w := newOneThread(t, func(cfg *Config) { cfg.Unsigned = false })
	w.route.choose(2, w.now)

	require.NoError(t, w.Submit(&Op{Data: []byte("operation")}))
	w.turn()

	require.Equal(t, []string{"2: 1", "0: 1"}, w.asked)
}

// Under overload, a long request rarely becomes a probe (spec X2).
func TestOverloadMakesProbesRare(t *testing.T) {
	w := loaded(t, 2)
	x := w.inFlight.back
	require.Equal(t, probeWaited, w.waitedForProbe(x))

	w.window.latency = probeWaited / 2
	require.Greater(t, w.waitedForProbe(x), slowTransfer(long), "a long latency")
	require.Equal(t, probeWaited, w.waitedForProbe(&Call{size: 1}), "a short request")

	w.window.latency = 1
	require.NoError(t, w.Submit(&Op{}))
	require.Greater(t, w.waitedForProbe(x), slowTransfer(long), "a backlog")
}

// Copies take a small share of a cluster that is slow or makes progress. Only a brief silence allows more.
func TestPauseBetweenCopies(t *testing.T) {
	const s = clock.Second
	for name, tc := range map[string]struct {
		latency, want clock.Duration
		progress      bool
	}{
		"silence":      {latency: s / 2, want: s / 4},
		"progress":     {latency: s / 2, want: 2 * s, progress: true},
		"long latency": {latency: 2 * s, want: 8 * s},
	} {
		w := loaded(t, 2)
		w.window.latency = tc.latency
		w.noteCopy(w.inFlight.front, w.now)
		if tc.progress {
			w.progress = w.now.Add(1)
		}

		require.InEpsilon(t, tc.want, w.nextCopy(w.now).Sub(w.now), 0.01, name)
	}
}

// A second view change does not send a client to the back of the crowd again. It does end a pause for a busy primary.
func TestScatteredClientKeepsItsTurn(t *testing.T) {
	for refusals, kept := range []bool{true, false} {
		w := loaded(t, 1)
		w.flow.pausedUntil = w.now.Add(clock.Second)
		w.flow.refusals = refusals

		w.noteView(1, 1, w.now)
		w.noteView(2, 1, w.now)
		w.turn()

		require.Equal(t, kept, w.bytes[1] == 0)
	}
}

// The delay obeys an explicit RetryMax, and the time for which a client was idle adds nothing to it.
func TestScatterIsBounded(t *testing.T) {
	for operations, want := range []clock.Duration{0, RetryMax} {
		w := loaded(t, operations, func(cfg *Config) {
			cfg.RetryMax = RetryMax
			cfg.Jitter = func(d clock.Duration) clock.Duration { return d + d/4 }
		})
		w.window.former = 10 * RetryMax

		require.Equal(t, want, w.scatter(w.now.Add(10*RetryMax)))
	}
}

// A request that a later one has overtaken may be lost, and is repeated without a pause unless it was refused.
func TestOvertakenRequestIsNotPaced(t *testing.T) {
	b, calls := working(t, 2)
	x := calls[0]
	require.True(t, b.paced(x))

	b.answered(calls[1])
	require.False(t, b.targetHolds(x))
	require.False(t, b.paced(x))

	b.answer(x.target, coded(x, message.ReplyBusy))
	require.True(t, b.paced(x))
}

// A request that no link has accepted spares nobody, or it would count as sent (spec X5).
func TestUnsentRequestSparesNobody(t *testing.T) {
	w := loaded(t, 1, func(cfg *Config) { cfg.Congested = func() []int { return []int{2} } })
	x := w.inFlight.front

	w.markUnsent([]*Call{x})

	require.Empty(t, w.spare(x, w.now))
}

// A member that invents results does not exempt a client's copies from their pace.
func TestFalseResultsCauseNoCopies(t *testing.T) {
	w := loaded(t, 32)

	for range 600 {
		w.silence(100 * clock.Millisecond)
		for x := w.inFlight.front; x != nil; x = x.next {
			r := done(x, "invented")
			w.Count(3, &r, Fingerprint(&r), w.now)
		}
	}

	require.LessOrEqual(t, w.bytes[1], 24*long)
}

// An outage looks like a crowd, but delays the search for a silent primary only for a bounded time.
func TestOutageIsForgotten(t *testing.T) {
	const outage = 60 * clock.Second
	for idle, most := range map[clock.Duration]clock.Duration{0: stretchedMax + RetryMax, 2*outage + 2*slowTransfer(long): 2 * RetryMax} {
		w := loaded(t, 1)
		w.silence(outage)
		w.answer("done")
		w.now = w.now.Add(idle)
		w.session.used = w.now // so that the operation, and not an opening, meets the silence
		before := w.bytes[2]

		require.NoError(t, w.Submit(&Op{Data: make([]byte, long)}))
		w.silence(most)

		require.Greater(t, w.bytes[2], before, "after %v idle", idle)
	}
}

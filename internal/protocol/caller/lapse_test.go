package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

const (
	longOutage = 60 * clock.Second
	allowance  = queueingFactor * RetryMin
)

// wait lets time pass without any reply, and gives the client only the turns that it asks for.
func (w *oneThread) wait(d clock.Duration) {
	end := w.now.Add(d)
	for next := w.turn(); !next.IsZero() && next.Before(end); next = w.turn() {
		w.now = next
	}
	w.now = end
}

// Reads use the timeout of requests and take no samples, so it must fall without any further request (spec X2).
func TestLongTimeoutLapses(t *testing.T) {
	for name, disturb := range map[string]func(*oneThread){
		"losses": func(w *oneThread) {
			for range 5 {
				require.NoError(t, w.Submit(&Op{}))
				w.turn()
				w.wait(w.deadline.Sub(w.now) + ms)
				w.answer("done")
			}
		},
		"a pause of the client": func(w *oneThread) {
			require.NoError(t, w.Submit(&Op{}))
			w.turn()
			w.now = w.now.Add(longOutage)
			w.answer("done")
		},
		"an outage at the start": func(w *oneThread) {
			w.Caller = New(w.cfg, w.now)
			w.distance.took = RetryMin
			w.Open()
			w.wait(longOutage)
			w.answer("")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newOneThread(t)
			disturb(w)

			w.wait(windowLifetime)
			require.Equal(t, RetryMax, w.Timeout(1), "the cause may be an overload that goes on")

			w.wait(2 * longOutage)
			require.LessOrEqual(t, w.Timeout(1), allowance)
			require.Zero(t, w.turn(), "an idle client needs no timer")
		})
	}
}

// A client of a distant cluster does not broadcast its requests merely because they are rare (spec X2).
func TestTimeoutWithinTheAllowanceStays(t *testing.T) {
	w := newOneThread(t)
	w.flow.srtt, w.flow.rttvar = 700*ms, 50*ms

	w.wait(longOutage)
	w.turn()

	require.Equal(t, 900*ms, w.Timeout(1))
}

// The pause between copies follows the latest latency, so that must not grow by the wait for a lost request (spec X2).
func TestLossesDoNotRaiseTheLatency(t *testing.T) {
	w := newOneThread(t)
	w.window.latency = 3 * clock.Second

	for range 3 {
		require.NoError(t, w.Submit(&Op{Data: make([]byte, long)}))
		w.turn()
		for sent := w.transmissions; w.transmissions == sent; {
			w.wait(10 * ms)
		}
		w.answer("done")
	}

	require.LessOrEqual(t, w.window.latency, 3*clock.Second)
}

// The answer to a repeated opening replaces the latest latency. A slow one has waited for a link, which the request behind
// it must cross too. A prompt one shows that an outage is over (spec X2).
func TestRepeatedOpeningSetsTheLatency(t *testing.T) {
	for _, former := range []clock.Duration{ms, allowance + ms, longOutage} {
		for _, slow := range []bool{false, true} {
			w := newOneThread(t)
			w.window.latency = former
			w.wait(sessionIdle)

			require.NoError(t, w.Submit(&Op{Data: make([]byte, long)}))
			sent := w.now
			w.wait(ms)
			if slow {
				w.wait(15 * clock.Second)
				w.now = w.opener.call.due // The answer follows a repetition by chance.
				w.turn()
			}
			w.answer("")
			w.turn()

			require.Equal(t, w.now.Sub(sent), w.window.latency, "after a latency of %v", former)
		}
	}
}

// A crowd would overload its links again if a prompt opening made each client broadcast its long request early (spec X2).
func TestOpeningAfterALongLatencyKeepsALongTimeout(t *testing.T) {
	timeout := func(latency clock.Duration) clock.Duration {
		w := newOneThread(t)
		w.usualBytes, w.window.latency = long, latency
		w.wait(sessionIdle)

		require.NoError(t, w.Submit(&Op{Data: make([]byte, long)}))
		w.wait(ms)
		w.answer("")
		w.turn()
		return w.inFlight.front.due.Sub(w.now)
	}

	require.Less(t, timeout(ms), 2*RetryMin)
	require.GreaterOrEqual(t, timeout(5*clock.Second), long/smallLoad*RetryMin)
}

// A primary that answers just before each timeout looks like a link that a growing crowd shares. It can raise the wait to a
// minute, or to RetryMax if that is set (spec X2).
func TestGradualDelayIsBounded(t *testing.T) {
	const size = 60 << 10
	for retryMax, bound := range map[clock.Duration]clock.Duration{0: stretchedMax, RetryMax: RetryMax} {
		w := newOneThread(t, func(c *Config) { c.RetryMax, c.OpBytesMax = retryMax, 2*size })
		var longest clock.Duration
		for range 20 {
			op := &Op{Data: make([]byte, size)}
			require.NoError(t, w.Submit(op))
			w.turn()
			delay := op.Call().due.Sub(w.now) - ms
			w.wait(delay)
			require.False(t, op.Call().broadcast)
			w.answer("done")
			longest = max(longest, delay)
		}

		t.Logf("with RetryMax = %v, the longest wait is %v", retryMax, longest)
		require.LessOrEqual(t, longest, bound)
	}
}

// The latency of an outage lengthens no timeout of a later request (spec X2).
func TestLongRequestAfterAnOutage(t *testing.T) {
	untilBroadcast := func(outage, idle clock.Duration) clock.Duration {
		w := newOneThread(t)
		require.NoError(t, w.Submit(&Op{Data: make([]byte, long)}))
		w.wait(outage)
		w.answer("done")
		w.wait(idle)

		op := &Op{Data: make([]byte, long)}
		require.NoError(t, w.Submit(op))
		w.wait(ms)
		if w.opener.call != nil {
			w.answer("")
		}
		sent := w.now
		for next := w.turn(); !op.Call().broadcast; next = w.turn() {
			w.now = next
		}
		return w.now.Sub(sent)
	}

	require.LessOrEqual(t, untilBroadcast(45*clock.Second, 5*clock.Second), stretchedMax+RetryMax)
	require.LessOrEqual(t, untilBroadcast(longOutage, longOutage), 20*clock.Second)
}

// Answers that give no sample, such as rejections, do not keep the latency of an outage alive (spec X2).
func TestLatestLatencyLapsesWithoutSamples(t *testing.T) {
	w := newOneThread(t)
	w.window.latency = longOutage
	w.wait(2 * longOutage)
	w.unanswered = w.now

	require.NoError(t, w.Submit(&Op{}))
	w.turn()

	require.Equal(t, allowance, w.window.latency)
}

package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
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
				w.now = w.turn()
				w.wait(ms)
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

// The timeout follows the latest latency, so that must not grow by the wait for a lost request (spec X2).
func TestLossesDoNotMultiplyTheTimeout(t *testing.T) {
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

// An idle client repeats its opening first. If the session still exists, that opening is not ordered, and says nothing about
// the wait of the request behind it (spec X2).
func TestLatestLatencyAfterARepeatedOpening(t *testing.T) {
	const overloaded = 5 * clock.Second
	for name, test := range map[string]struct {
		size    int
		session message.Seq
		want    clock.Duration
	}{
		"a long request":     {long, 1, overloaded},
		"a short request":    {1, 1, allowance},
		"an evicted session": {long, 2, ms},
	} {
		w := newOneThread(t)
		w.window.latency = overloaded
		w.wait(sessionIdle)

		require.NoError(t, w.Submit(&Op{Data: make([]byte, test.size)}))
		w.wait(ms)
		w.answerIn(test.session, "")
		w.turn()

		require.Equal(t, test.want, w.window.latency, name)
	}
}

// A repeated opening that is slow has waited for a link, which the request behind it must cross too (spec X2).
func TestSlowRepeatedOpeningRaisesTheLatency(t *testing.T) {
	const slow = 15 * clock.Second
	longer := window{latency: 20 * clock.Second}
	for name, test := range map[string]struct{ latency, idle clock.Duration }{
		"a short latency":                    {ms, sessionIdle},
		"a latency above the allowance":      {allowance + ms, sessionIdle},
		"a longer one that lapses meanwhile": {longer.latency, longer.memory(long) - slow/2},
	} {
		t.Run(name, func(t *testing.T) {
			w := newOneThread(t)
			w.window.latency = test.latency
			w.wait(test.idle)

			require.NoError(t, w.Submit(&Op{Data: make([]byte, long)}))
			sent := w.now
			w.wait(slow)
			w.now = w.opener.call.due // The answer follows a repetition by chance.
			w.turn()
			w.answer("")
			w.turn()

			require.Equal(t, w.now.Sub(sent), w.window.latency)
		})
	}
}

// A primary that answers just before each timeout looks like a link that a growing crowd shares. Only the size of the
// request bounds the wait, unless RetryMax is set (spec X2).
func TestGradualDelayIsBounded(t *testing.T) {
	const size = 60 << 10
	for retryMax, bound := range map[clock.Duration]clock.Duration{0: slowTransfer(size + requestHead), RetryMax: RetryMax} {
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

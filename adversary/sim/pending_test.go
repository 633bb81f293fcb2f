package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A replica must suspect the primary if it holds a request, is not held up, and sees no decision (T1).
func TestProgressIsWatched(t *testing.T) {
	w := still()
	o, h := w.oracle, w.hosts[1]
	x := o.received[1]
	r := h.disk.recover(w.root)
	r.Now, r.Bootstrap = h.now(), true
	c, err := core.New(h.config(), r)
	require.NoError(t, err)
	h.core = c // a replica that has not joined yet suspects no primary
	decided := message.Seq(0)
	wait := func(d clock.Duration, sign ...message.Signed) string {
		w.now = w.now.Add(d)
		x.term.count(h.now(), decided, false)
		return x.checkProgressTimer(o, h, &core.Output{Sign: sign}, decided, false)
	}
	ask := func(number uint64) requestKey {
		r := message.Request{Client: w.clients[0].key, Session: message.SessionID{Seq: 1}, Number: number}
		o.onRequests(h, &message.Requests{List: []message.Request{r}}, h.id)
		return keyOf(&r)
	}
	x.repeats.longestTimeout, h.app.seq = 200*clock.Millisecond, 1
	most := 2*x.repeats.longestTimeout + o.grace
	require.Empty(t, wait(2*most), "nothing was asked for")
	ask(1)
	later := ask(2)
	require.Empty(t, wait(0))
	require.Empty(t, wait(most))
	o.orderedAt[later], decided, x.requests.released = 1, 1, 1
	require.Empty(t, wait(1), "any decision restarts the timer")
	require.Empty(t, wait(most))
	require.Contains(t, wait(1), "does not suspect the primary")

	require.Empty(t, wait(0, &message.Suspect{}))
	require.Empty(t, wait(most))
	x.backoff.weakDecided = 3
	require.Empty(t, wait(most), "it lags")
	decided = 3
	require.Empty(t, wait(0))
	require.Empty(t, wait(2*most), "a block that it has not executed may void the request")
	h.app.seq = 3
	require.Empty(t, wait(1))
	require.Empty(t, wait(most))
	require.NotEmpty(t, wait(1))

	x.requests.reset(3)
	h.executed = append(h.executed, node.Execution{})
	ask(5)
	require.Empty(t, wait(0))
	require.Empty(t, wait(2*most), "it may not know the session yet")
}

// An operator submits two steps of a plan under one key. The second is pending although the first was served. Otherwise
// the oracle takes a younger request for the oldest, and misses its reports.
func TestStepsUnderOneKeyAreSeparateRequests(t *testing.T) {
	w := still()
	o, h := w.oracle, w.hosts[1]
	step := func(op string) *message.Requests {
		return &message.Requests{List: []message.Request{{Type: message.RequestStep, Client: w.clients[0].key, Op: []byte(op)}}}
	}

	o.onRequests(h, step("first"), h.id)
	o.onRequests(h, step("first"), h.id)
	o.onRequests(h, step("second"), h.id)

	require.Len(t, o.received[1].requests.list, 2)
}

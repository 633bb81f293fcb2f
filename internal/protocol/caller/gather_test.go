package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// queuedFor returns a client with requests in flight, whose last answer has spent some time in queues.
func queuedFor(t *testing.T, queueing clock.Duration, requests int) *bench {
	p := newPipe(t, 1)
	p.window.base = p.delay
	p.window.latency = p.delay + queueing
	for range requests {
		p.submitted("earlier")
		sent, _ := p.turn()
		require.Len(t, sent, 1)
	}
	return p.bench
}

// Operations gather for an eighth of the time in queues. A slow primary cannot make that longer than an eighth of the
// allowance (spec X2).
func TestOperationsGatherWhileRequestsQueue(t *testing.T) {
	for _, queueing := range []clock.Duration{80 * clock.Millisecond, 60 * clock.Second} {
		b := queuedFor(t, queueing, queuedRequests)
		due := b.now.Add(min(queueing, b.window.queueing) / 8)

		x := b.submitted("first")
		out := b.Output(b.now)
		require.Empty(t, out.Sign)
		require.Equal(t, due, out.Next)

		require.Same(t, x, b.submitted("second"))
		require.Empty(t, b.Output(due.Add(-1)).Sign)
		require.Equal(t, []*Call{x}, b.Output(due).Sign)
	}
}

func TestQueriesGatherBesideOperations(t *testing.T) {
	b := queuedFor(t, 80*clock.Millisecond, queuedRequests)

	for i := range 10 {
		require.NoError(t, b.Submit(&Op{Data: []byte("next"), Query: i%2 == 0}))
		require.Empty(t, b.Output(b.now).Sign)
	}

	require.Len(t, b.Output(b.now.Add(10*clock.Millisecond)).Sign, 2)
}

func TestNoOperationGathersInVain(t *testing.T) {
	const busy = 80 * clock.Millisecond
	for name, c := range map[string]struct {
		queueing                     clock.Duration
		requests, bundle, operations int
		keep                         bool
	}{
		"no queues":        {0, 20, 256, 1, false},
		"few requests":     {busy, queuedRequests - 1, 256, 1, false},
		"no bundles":       {busy, queuedRequests, 1, 1, false},
		"a full bundle":    {busy, queuedRequests, 3, 3, false},
		"a batch's end":    {busy, queuedRequests, 3, 4, false},
		"a call for proof": {busy, queuedRequests, 256, 1, true},
	} {
		b := queuedFor(t, c.queueing, c.requests)
		b.cfg.Bundle = c.bundle
		for range c.operations {
			require.NoError(t, b.Submit(&Op{Data: []byte("next"), Keep: c.keep}))
		}

		b.Output(b.now)

		require.Zero(t, b.queue.len, name)
	}
}

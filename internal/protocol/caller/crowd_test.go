package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// announce has a weak quorum report a view, and returns for how long the client then pauses.
func (w *oneThread) announce(view message.View) clock.Duration {
	w.noteView(1, view, w.now)
	w.noteView(2, view, w.now)
	return w.flow.pausedUntil.Sub(w.now)
}

// At a hand-over, the clients that have waited longest send first, and one request each (spec X2).
func TestCrowdKeepsItsOrder(t *testing.T) {
	const s = clock.Second
	for waited, want := range map[clock.Duration]clock.Duration{2 * s: 7 * s, 8 * s: s, 10 * s: 0} {
		w := loaded(t, 2)
		w.window.latency = 10 * s
		w.now = w.now.Add(waited)

		pause := w.announce(1)

		require.Equal(t, want, pause)
		require.Equal(t, 1, w.flow.limit)
	}
}

// A primary that answers slowly cannot keep the clients from its successor for long (spec X2).
func TestSlowPrimaryCausesOnlyAShortPause(t *testing.T) {
	w := loaded(t, 2)
	w.window.latency = clock.Millisecond
	require.Zero(t, w.announce(1))
	w.turn()

	w.window.latency = 25 * clock.Second

	require.Equal(t, 4*clock.Second, w.announce(2))
}

package peers

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
)

// Spec T2: only the first pong for a recent ping is a sample of the round trip.
func TestWhichPongsAreSamples(t *testing.T) {
	for echo, want := range map[uint64]clock.Duration{20: msec, 19: 0, 18: 0, 21: 0} {
		x, p := Table{Env: &part.Env{Now: second(1).Add(msec)}, nonce: 20}, peer{Echo: 19}
		x.pinged[20%pingsKept] = second(1)

		x.onPong(&p, echo)

		require.Equal(t, want, p.trip, "echo %d", echo)
	}
}

// Spec R2, T2: a pong counts only if it answers one of the recent pings. A newcomer takes part after such pongs.
func TestPongNeedsARecentPing(t *testing.T) {
	for name, tc := range map[string]struct {
		nonce, echo, counted uint64
	}{
		"the newest ping":           {nonce: 20, echo: 20, counted: 20},
		"a forgotten ping":          {nonce: 20, echo: 20 - pingsKept},
		"a number that wraps round": {nonce: 1, echo: math.MaxUint64},
	} {
		x, p := Table{Env: &part.Env{Now: second(1)}, nonce: tc.nonce}, peer{}

		x.onPong(&p, tc.echo)

		require.Equal(t, tc.counted, p.Echo, name)
	}
}

// Spec T2: of the round trips that end between two pings, the shortest counts.
func TestShortestPongIsTheSample(t *testing.T) {
	for earlier, want := range map[clock.Duration]clock.Duration{msec: msec, 3 * msec: 2 * msec} {
		x, p := Table{Env: &part.Env{Now: second(1).Add(2 * msec)}, nonce: 1}, peer{trip: earlier}
		x.pinged[1] = second(1)

		x.onPong(&p, 1)

		require.Equal(t, want, p.trip)
	}
}

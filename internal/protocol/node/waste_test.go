package node_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A reader that runs ahead of the protocol loop gets many frames into one turn. Its link pays for each of them (spec D6).
func TestFramesOfOneTurnAreAllCharged(t *testing.T) {
	client := ring.Signer(9).Public()
	pause := func(turns, frames int) clock.Duration {
		r := start(t, genesis(1, 1, 1, 1), 0)
		r.turn(node.Input{})
		m := r.signed(9, message.Request{Client: client, Session: message.SessionID{Seq: 1, Pos: 99}, Number: 1})
		m.List = slices.Repeat(m.List, 256)
		v, err := r.door.VerifyClient(client, m)
		require.NoError(t, err)
		for range turns {
			for range frames {
				r.Step(r.now, v)
			}
			r.turn(node.Input{})
		}
		return r.Waste().ClientPause(r.now, client)
	}

	spread := pause(60, 1)

	require.Positive(t, spread)
	require.Equal(t, spread, pause(1, 60))
}

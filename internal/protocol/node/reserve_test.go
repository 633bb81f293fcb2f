package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const stranger, knownClient = 10, 11

// withOneSession starts a primary that decides alone, and that knows one client.
func withOneSession(t *testing.T) *replica {
	g := genesis(9, 1)
	g.Level, g.Sessions, g.Interval = 2, 1, 16
	return start(t, g, 0, func(cfg *node.Config, _ *core.Restored) {
		cfg.Statements = node.Statements{Repeat: clock.Second, Period: clock.Second}
		cfg.Known = func(key message.PublicKey) bool { return key == ring.Signer(knownClient).Public() }
	})
}

func (r *replica) openingOf(client int) *message.Requests {
	return r.signed(client, message.Request{Type: message.RequestOpen, Client: ring.Signer(client).Public(), Number: 1})
}

// A known client gets a reservation although its opening fails only in a block (spec X13).
func TestOrderedOpeningGetsAReservation(t *testing.T) {
	r := withOneSession(t)
	for _, client := range []int{stranger, knownClient + 1, knownClient} {
		r.receive(1, r.openingOf(client))
	}
	r.decide(node.Input{})
	require.Zero(t, r.requests)

	r.decide(node.Input{})

	require.True(t, r.Core().Sessions().Admissible(&r.openingOf(knownClient).List[0]))
}

// However often a client repeats a refused opening, the member signs one reservation (spec X13).
func TestRefusedOpeningsCostOneSignature(t *testing.T) {
	r := withOneSession(t)
	r.receive(1, r.openingOf(stranger))
	r.decide(node.Input{})
	v, err := r.door.VerifyClient(ring.Signer(knownClient).Public(), r.openingOf(knownClient))
	require.NoError(t, err)

	for range 10 {
		r.Step(r.now, v)
		r.turn(node.Input{})
	}

	require.Equal(t, 1, r.requests)
}

func TestSuccessfulOpeningNeedsNoReservation(t *testing.T) {
	r := withOneSession(t)
	r.receive(1, r.openingOf(knownClient))

	r.turn(node.Input{})
	r.turn(node.Input{})
	r.Executed(r.now, node.Execution{Seq: 1})
	r.turn(node.Input{})

	require.Zero(t, r.requests)
}

// A member that knows no clients orders an opening like any other request (spec X13).
func TestOpeningWithoutKnownClients(t *testing.T) {
	r := start(t, genesis(9, 1), 0)
	r.receive(1, r.openingOf(stranger))

	r.decide(node.Input{})

	require.Equal(t, 1, r.Core().Sessions().Len())
}

// If the signer fails on a reservation, the turn ends with its error (spec D4).
func TestUnsignedReservationEndsTheTurn(t *testing.T) {
	r := withOneSession(t)
	r.receive(1, r.openingOf(stranger))
	r.receive(1, r.openingOf(knownClient))
	r.decide(node.Input{})
	r.broken = errBroken

	err := r.Begin(r.now, node.Input{})

	require.ErrorIs(t, err, errBroken)
}

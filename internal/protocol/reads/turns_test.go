package reads

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// These tests are about spec Q4.

var heavyReader, lightReader = message.PublicKey{1}, message.PublicKey{2}

func TestReaderOverItsShareGoesLast(t *testing.T) {
	var (
		turns Turns
		q     Queue
	)
	now := clock.At(1)
	turns.OnRead(heavyReader, 100*clock.Millisecond)
	require.True(t, turns.MayGoOn(heavyReader, clock.Second), "it is alone")
	turns.OnRead(lightReader, clock.Millisecond)

	q.Add(heavyReader, new(message.Read))
	q.Add(lightReader, new(message.Read))

	require.Nil(t, turns.Next(now, &q, true), "no block has earned them any time")
	require.Equal(t, lightReader, turns.Next(now, &q, false).Client)
	require.Equal(t, heavyReader, turns.Next(now, &q, false).Client)
	require.False(t, turns.MayGoOn(heavyReader, clock.Second))
}

func TestOrderedQueriesLeaveTimeForTheNextClient(t *testing.T) {
	var turns Turns
	now := clock.At(1)

	turns.OnOrdered(heavyReader, turns.OrderedTime(heavyReader))
	require.Zero(t, turns.OrderedTime(heavyReader))
	require.Equal(t, 50*clock.Millisecond, turns.OrderedTime(lightReader))

	turns.OnBlock(now, 120*clock.Millisecond, nil, nil)
	require.Equal(t, 10*clock.Millisecond, turns.OrderedTime(heavyReader))

	turns.BeginRound(now)
	require.Equal(t, 100*clock.Millisecond, turns.OrderedTime(heavyReader))
}

package wire_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// The queries are not the last field of a READ that has a topic, even if it has no challenges.
func TestRoundTripReadWithOnlyATopic(t *testing.T) {
	m := &message.Read{Queries: [][]byte{{1}}, Topic: message.TopicPosition}
	frame, err := wire.Append(nil, m)
	require.NoError(t, err)

	got, err := wire.Decode(frame)

	require.NoError(t, err)
	require.Equal(t, m, got)
}

// A partial challenge, or one too many, is refused before the list is built (spec D1, Q7).
func TestLengthOfChallenges(t *testing.T) {
	const most = 32 * message.ChallengesMax
	head, err := wire.Append(nil, &message.Read{Queries: [][]byte{{1}}})
	require.NoError(t, err)
	decode := func(size int) error {
		_, err := wire.Decode(slices.Concat(head, octets(8, make([]byte, size))))
		return err
	}

	require.NoError(t, decode(most))
	for _, size := range []int{1, 31, 33, most + 32} {
		require.ErrorContains(t, decode(size), "length of challenges", "%d bytes", size)
	}
}

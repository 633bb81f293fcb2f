package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Wanted drops and counts exactly the replies that no call waits for.
func TestWanted(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	strange := message.Reply{Request: message.Digest{7}}
	left := b.wanted(2, []message.Reply{strange, done(x, "result"), strange})
	require.Equal(t, []message.Reply{done(x, "result")}, left)
	require.EqualValues(t, 2, b.reports[2].Unasked)
	require.Empty(t, b.wanted(2, []message.Reply{strange}))
	require.EqualValues(t, 3, b.reports[2].Unasked)
}

// A frame counts only if every reply in it is from the replica on whose link it arrived.
func TestRepliesOfOthers(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	own, others := done(x, "result"), done(x, "result")
	own.Replica, others.Replica = b.members.At(2).ID, b.members.At(1).ID
	for i, list := range [][]message.Reply{{others}, {own, others}, {others, own}} {
		b.Hear(2, &message.Replies{List: list}, b.now)
		require.EqualValues(t, i+1, b.reports[2].Malformed)
	}
	require.Zero(t, b.reports[2].Counted)
	b.Hear(2, &message.Replies{List: []message.Reply{own}}, b.now)
	require.EqualValues(t, 1, b.reports[2].Counted)
	b.Hear(2, nil, b.now)
	require.EqualValues(t, 4, b.reports[2].Malformed)
}

package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/replica/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// The only member of a cluster decides a filler block in one turn, because it gets its own votes back (spec N5, C8).
func TestOwnVotesCountInTheSameTurn(t *testing.T) {
	ring, now := cryptotest.NewRing(1), clock.At(1)
	key := ring.Signer(0)
	g := message.Genesis{Name: "one", Interval: 4, Members: []message.Member{{Key: key.Public(), Power: 1}}}
	cluster, members, err := g.Cluster()
	require.NoError(t, err)
	door := message.NewDoor(cluster, members, ring.Verifier(), true, g.Limits())
	from := core.Assemble(nil, message.Root(cluster))
	from.Now, from.Bootstrap, from.Sessions = now, true, session.New(session.Config{})
	n, err := node.New(node.Config{
		Core:        core.Config{Members: members, Root: message.Root(cluster), Interval: g.Interval, Window: 1},
		Sign:        func(m message.Signed) (message.Verified, error) { return door.Sign(key, 0, m) },
		SignRequest: func(q *message.Request) error { return door.SignRequest(key, q) },
		Validator:   func() *message.Door { return door },
	}, from)
	require.NoError(t, err)

	require.NoError(t, n.Begin(now, node.Input{Fill: 1}))
	var decided []core.Decided
	for more := true; more; {
		var out core.Output
		out, more, err = n.Output(now)
		require.NoError(t, err)
		decided = append(decided, out.Execute...)
	}

	require.Len(t, decided, 1)
}

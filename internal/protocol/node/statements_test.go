package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A statement counts only if it comes on its member's link, and the core does not get it then (spec F2).
func TestStatementsCountOnlyFromMembers(t *testing.T) {
	r := start(t, genesis(1, 1, 1, 1), 1)
	fromClient := func(m message.Message) {
		v, err := r.door.VerifyClient(ring.Signer(0).Public(), m)
		require.NoError(t, err)
		r.Step(r.now, v)
	}

	fromClient(r.support(0))
	r.receive(2, r.support(0))
	r.saw(message.KindRequests, message.KindRequests)
	require.Equal(t, []message.ReplicaID{0, 1, 2, 3}, r.Level().Waits)
	r.receive(0, r.support(0))
	r.saw()
	require.Equal(t, []message.ReplicaID{1, 2, 3}, r.Level().Waits)
	fromClient(&message.Hello{})
	r.UpdateLevel(r.now)
	require.Equal(t, []message.ReplicaID{1, 2, 3}, r.Level().Waits, "only the member's own HELLO voids its statement")
}

// A member broadcasts its statement once per interval, unless it is a newcomer (spec F2, R6).
func TestStatementIsBroadcastWhenDue(t *testing.T) {
	r := start(t, genesis(1, 1, 1, 1), 1, supporting(clock.Second))
	joining := start(t, genesis(1, 1, 1, 1), 1, supporting(clock.Second), newcomer)

	require.Empty(t, sentAfter[*message.Requests](r, 0, node.Input{}))
	require.Equal(t, []*message.Requests{r.support(1)}, sentAfter[*message.Requests](r, clock.Second, node.Input{}))
	require.Empty(t, sentAfter[*message.Requests](r, 0, node.Input{}))
	require.Empty(t, sentAfter[*message.Requests](joining, clock.Second, node.Input{}))
}

// The primary submits the level request, and reports the level once it has executed that (spec F3).
func TestLevelBegins(t *testing.T) {
	r := start(t, genesis(1), 0, supporting(clock.Second), func(cfg *node.Config, _ *core.Restored) { cfg.Observer = nil })
	r.now = r.now.Add(clock.Second)

	r.decide(node.Input{})

	require.Equal(t, node.Level{Current: 1, Supported: message.NewestLevel(), Waits: []message.ReplicaID{0}}, r.Level())
}

// If the level request does not fit into a block, the member says so once, and stops supporting the level.
func TestInvalidLevelRequestHoldsTheLevel(t *testing.T) {
	g := genesis(1)
	g.OpBytes, g.BlockBytes = 1, 200
	r := start(t, g, 0, supporting(clock.Second))

	sentAfter[*message.Requests](r, clock.Second, node.Input{})
	r.saw(message.ErrForm)
	require.Empty(t, sentAfter[*message.Requests](r, clock.Second, node.Input{}))
	require.NotContains(t, r.events, message.ErrForm)
	require.Equal(t, []message.ReplicaID{0}, r.Level().Waits)
}

// Turns and blocks without news do not compute the level anew, so only UpdateLevel finds that a statement has lapsed.
func TestLevelIsUpdatedOnlyWithNews(t *testing.T) {
	r := start(t, genesis(9, 1), 0)
	r.receive(1, r.support(1))
	r.now = r.now.Add(clock.Second)

	r.decide(node.Input{Fill: 1})
	require.Equal(t, []message.ReplicaID{0}, r.Level().Waits)
	r.UpdateLevel(r.now)
	require.Equal(t, []message.ReplicaID{0, 1}, r.Level().Waits)
}

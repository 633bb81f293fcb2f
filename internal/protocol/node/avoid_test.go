package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec V10: an operator may avoid different members with a voting power of at most f.
func TestWhichMembersMayBeAvoided(t *testing.T) {
	_, members, err := genesis(1, 1, 1, 1, 1, 1, 1).Cluster()
	require.NoError(t, err)

	require.NoError(t, node.CheckAvoid(members, []message.ReplicaID{0, 1}))
	require.ErrorContains(t, node.CheckAvoid(members, []message.ReplicaID{1, 1}), "listed twice")
	require.ErrorContains(t, node.CheckAvoid(members, []message.ReplicaID{0, 1, 2}), "at most f = 2")
}

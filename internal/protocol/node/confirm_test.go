package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/confirm"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func (r *replica) confirmer() confirm.Member {
	r.turn(node.Input{})
	return r.Confirmer(new(r.Core().Progress()))
}

// A member is behind until it has executed the blocks before its epoch, and while f+1 others are a window ahead (spec
// G14).
func TestMemberThatIsBehindDoesNotConfirm(t *testing.T) {
	r := start(t, genesis(1, 1, 1, 1), 0)
	r.receive(1, &message.Status{Decided: 1000})
	r.receive(2, &message.Status{Decided: 4})
	require.False(t, r.confirmer().Behind)
	r.receive(2, &message.Status{Decided: 5})
	require.True(t, r.confirmer().Behind)

	r = start(t, changing(), 0)
	r.change(9, 1, 0)
	require.True(t, r.Confirmer(new(r.Core().Progress())).Behind, "its table has passed the end of the epoch, and would call the step void")
	require.Equal(t, confirm.Member{Epoch: 1, Last: 4 + 64, Level: 1}, r.confirmer())

	late := start(t, changing(), 1)
	late.door = r.door
	require.True(t, late.confirmer().Behind)
}

// A member that no quorum answers does not confirm (spec G14).
func TestIsolatedMemberDoesNotConfirm(t *testing.T) {
	require.True(t, start(t, genesis(1, 1, 1, 1), 0).confirmer().Isolated)
	require.True(t, start(t, changing(), 1, newcomer).confirmer().Isolated)
}

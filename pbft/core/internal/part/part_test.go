package part_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
)

// A replica does not count its own power among that of its peers.
func TestPeerPowerExcludesTheReplica(t *testing.T) {
	r := parttest.Start(t, parttest.Options{N: 4, Self: 3})

	require.EqualValues(t, 3, r.PeerPower(func(int) bool { return true }))
}

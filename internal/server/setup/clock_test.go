package setup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
)

func TestOnlySharedOrVouchedClocksAreTrusted(t *testing.T) {
	n := &Node{Members: map[transport.Peer]string{{1}: "127.0.0.1:1", {2}: "localhost:2"}}
	require.True(t, n.trustsClock())

	n.Members[transport.Peer{3}] = "replica.example.com:3"
	require.False(t, n.trustsClock())

	n.Settings.TrustClock = true
	require.True(t, n.trustsClock())
}

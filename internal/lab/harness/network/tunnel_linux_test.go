package network

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTunnelCrossesTheSwitch(t *testing.T) {
	const packets = 100
	tunnel := &Tunnel{newSwitch(t, 3), NewRelay()}
	defer tunnel.Close()
	require.NoError(t, tunnel.Set(Conditions{Bandwidth: []float64{0, 1e9}}))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	entrance, err := tunnel.Forward("127.0.0.1:0", 2, 1, l.Addr().String())
	require.NoError(t, err)
	near, err := net.Dial("tcp", entrance)
	require.NoError(t, err)
	far := accept(t, l, near)

	transfer(t, near, far, packets*mtu)
	require.Greater(t, tunnel.Counts(2, 1).Throttled, packets)
	transfer(t, far, near, packets*mtu)
	require.Greater(t, tunnel.Counts(1, 2).Throttled, packets)
}

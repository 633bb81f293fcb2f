package loopback

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// The ports are consecutive, lie below the ephemeral range, can be reopened, and are not given out twice.
func TestListen(t *testing.T) {
	given, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer given.Close()
	ports, err := Listen(5)
	require.NoError(t, err)
	base := ports[0].Addr().(*net.TCPAddr).Port
	for i, l := range ports {
		require.Equal(t, base+i, l.Addr().(*net.TCPAddr).Port)
		require.Less(t, base+i, given.Addr().(*net.TCPAddr).Port)
	}
	_, err = listen(base, 1)
	require.ErrorContains(t, err, "in use")
	ports.Close()
	_, err = claim(base+4, 1)
	require.ErrorContains(t, err, "in use", "a closed port stays reserved")
	again, err := listen(base, 5)
	require.NoError(t, err)
	again.Close()
}

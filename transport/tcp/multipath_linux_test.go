package tcp

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// withMultipath makes every listener and dialler use Multipath TCP, unless it opts out.
func withMultipath(t *testing.T) {
	if enabled, _ := os.ReadFile("/proc/sys/net/mptcp/enabled"); string(enabled) != "1\n" {
		t.Skip("Multipath TCP is not enabled; set net.mptcp.enabled = 1, for instance in a network namespace")
	}
	t.Setenv("GODEBUG", "multipathtcp=1")
}

func isMultipath(t *testing.T, conn net.Conn) bool {
	multipath, err := conn.(*net.TCPConn).MultipathTCP()
	require.NoError(t, err)
	return multipath
}

// The fixture's listeners are the caller's own, and accept Multipath TCP.
func TestDefaultDialKeepsTheTimeout(t *testing.T) {
	withMultipath(t)
	s := newFixture(t, nil)
	for e, peer := range map[*Endpoint]transport.Peer{s.victim: s.friend.self, s.friend: s.victim.self} {
		require.EqualValues(t, testConfig().WriteTimeout.Milliseconds(), s.sockopt(e, peer, unix.TCP_USER_TIMEOUT))
		require.Equal(t, unsentBytesMax, s.sockopt(e, peer, unix.TCP_NOTSENT_LOWAT))
	}
}

func TestOwnListenerDeclinesMultipath(t *testing.T) {
	withMultipath(t)
	members := map[transport.Peer]string{transporttest.PeerOf(victim): "127.0.0.1:0"}
	e, err := Connect(victim, members, nil)(ignoreFrames, nil)
	require.NoError(t, err)
	defer e.Close()
	conn, err := net.Dial("tcp", e.(*Endpoint).Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	require.False(t, isMultipath(t, conn))
}

// If both the listener and the dialler are the caller's own, the unsent bytes are still bounded.
func TestMultipathBoundsUnsentBytes(t *testing.T) {
	withMultipath(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	require.True(t, isMultipath(t, conn))

	_ = setSocketOptions(conn.(*net.TCPConn), time.Second)

	raw, err := conn.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)
	var bound int
	require.NoError(t, raw.Control(func(fd uintptr) { bound, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT) }))
	if err != nil {
		t.Skip("Linux before 6.9 has no such bound for Multipath TCP:", err)
	}
	require.Equal(t, unsentBytesMax, bound)
}

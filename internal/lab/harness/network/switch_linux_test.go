package network

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// isolated calls f in a new network namespace, which stands for the machine's.
func isolated(t testing.TB, f func()) {
	t.Helper()
	if err := unix.Access("/dev/net/tun", unix.W_OK); err != nil {
		t.Skip("needs /dev/net/tun:", err)
	}
	if err := inNamespace(nil, func() error { f(); return nil }); err != nil {
		t.Skip("needs root:", err)
	}
}

func newSwitch(t testing.TB, hosts int) (s *Switch) {
	t.Helper()
	var err error
	isolated(t, func() { s, err = NewSwitch(hosts) })
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// connect returns both sides of a connection from one end to an address of another.
func (s *Switch) connect(t testing.TB, from, to int, addr netip.Addr) (near, far net.Conn) {
	t.Helper()
	var l net.Listener
	require.NoError(t, s.Do(to, func() (err error) {
		l, err = net.Listen("tcp4", addr.String()+":0")
		return err
	}))
	near, err := s.Dial(t.Context(), from, l.Addr().String())
	require.NoError(t, err)
	return near, accept(t, l, near)
}

// accept returns the other side of near, and closes the listener.
func accept(t testing.TB, l net.Listener, near net.Conn) net.Conn {
	t.Helper()
	defer l.Close()
	far, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return far
}

func transfer(t *testing.T, from, to net.Conn, size int) {
	t.Helper()
	sent, got := make([]byte, size), make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	go func() { _, _ = from.Write(sent) }()
	_, err := io.ReadFull(to, got)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, got), "the data is damaged")
}

// The kernel accepts the frames that the switch has split, and its TCP recovers the lost packets.
func TestSwitchLoses(t *testing.T) {
	s := newSwitch(t, 1)
	require.NoError(t, s.Set(Conditions{Links: [][]Link{1: {{Loss: 0.02}}}}))
	client, host := s.connect(t, 1, 0, s.Addr(0))
	transfer(t, client, host, 2<<20)
	require.Positive(t, s.Counts(1, 0).Lost)
	require.Zero(t, s.Counts(0, 1).Lost)

	var snmp []byte
	require.NoError(t, s.Do(0, func() (err error) {
		snmp, err = os.ReadFile("/proc/thread-self/net/snmp")
		return err
	}))
	lines := strings.Split(string(snmp), "\n")
	for i, line := range lines {
		for j, name := range strings.Fields(line) {
			if name == "InHdrErrors" || name == "InCsumErrors" {
				require.Equal(t, "0", strings.Fields(lines[i+1])[j], name)
			}
		}
	}
}

func TestSwitchCuts(t *testing.T) {
	s := newSwitch(t, 2)
	near, far := s.connect(t, 0, 1, s.Addr(1))
	require.NoError(t, s.Set(uniform(3, Link{Cut: true}, 0)))
	_, err := near.Write([]byte{1})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return s.Counts(0, 1).Cut > 0 }, time.Minute, ms)

	admin, server := s.connect(t, 1, 1, netip.MustParseAddr("127.0.0.1"))
	transfer(t, admin, server, 10)
	_, err = s.Dial(t.Context(), 0, server.LocalAddr().String())
	require.ErrorIs(t, err, unix.ECONNREFUSED)

	require.NoError(t, s.Set(Conditions{}))
	_, err = far.Read(make([]byte, 1))
	require.NoError(t, err)
}

func TestSwitchStartsProcesses(t *testing.T) {
	s, seen := newSwitch(t, 2), make(map[string]bool)
	note := func() error {
		out, err := exec.Command("readlink", "/proc/self/ns/net").Output()
		seen[string(out)] = true
		return err
	}
	for end := range 3 {
		require.NoError(t, s.Do(end, note))
		require.NoError(t, note())
	}
	require.Len(t, seen, 4, "one namespace for each end, and the test's own")
	require.NoError(t, s.Close())
	require.Error(t, s.Do(0, note))
}

// Switches avoid each other's subnets and the machine's, and leave no route behind.
func TestSwitchChoosesSubnet(t *testing.T) {
	isolated(t, func() {
		// The machine uses all of the range but its first two subnets.
		for i := range 8 {
			name, subnets := "machine"+string(rune('a'+i)), 2<<i
			fd, err := openTUN(name, netip.AddrFrom4([4]byte{198, 18 + byte(subnets>>8), byte(subnets), 1}))
			require.NoError(t, err)
			t.Cleanup(func() { _ = unix.Close(fd) })
			require.NoError(t, configure(name, setting{unix.SIOCSIFNETMASK, netip.AddrFrom4([4]byte{255, 255, byte(-subnets)})}))
		}
		before, err := routed()
		require.NoError(t, err)
		a, err := NewSwitch(1)
		require.NoError(t, err)
		b, err := NewSwitch(1)
		require.NoError(t, err)
		require.ElementsMatch(t, []string{"198.18.0.1", "198.18.1.1"}, []string{a.Addr(0).String(), b.Addr(0).String()})
		_, err = NewSwitch(1)
		require.ErrorContains(t, err, "uses all of")
		_, err = openTUN("twothirds0", a.Addr(1))
		require.ErrorIs(t, err, unix.EBUSY, "the name decides between runs that start at once")

		require.NoError(t, a.Close())
		require.NoError(t, b.Close())
		after, err := routed()
		require.NoError(t, err)
		require.Equal(t, before, after)
	})
}

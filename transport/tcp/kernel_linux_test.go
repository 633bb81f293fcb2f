package tcp

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// Both ends, the one that dialled and the one that accepted, set the socket options. By default the kernel gives up a
// peer that reads nothing no sooner than WriteTimeout does.
func TestSocketOptions(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.UserTimeout = 1500 * time.Millisecond })
	require.Equal(t, 1500, s.sockopt(s.victim, s.friend.self, unix.TCP_USER_TIMEOUT))
	require.EqualValues(t, testConfig().WriteTimeout.Milliseconds(), s.sockopt(s.friend, s.victim.self, unix.TCP_USER_TIMEOUT))
	require.Equal(t, unsentBytesMax, s.sockopt(s.victim, s.friend.self, unix.TCP_NOTSENT_LOWAT))
}

func TestSocketOptionsThroughWrappers(t *testing.T) {
	s, _ := newAdaptedFixture(t, nil, func(conn net.Conn) net.Conn {
		inner := &revealing{conn, conn}
		return &revealing{inner, inner}
	})
	for e, peer := range map[*Endpoint]transport.Peer{s.victim: s.friend.self, s.friend: s.victim.self} {
		require.EqualValues(t, testConfig().WriteTimeout.Milliseconds(), s.sockopt(e, peer, unix.TCP_USER_TIMEOUT))
		require.Equal(t, unsentBytesMax, s.sockopt(e, peer, unix.TCP_NOTSENT_LOWAT))
		require.Equal(t, keepAlive.Count, s.sockopt(e, peer, unix.TCP_KEEPCNT))
	}
}

func (s *fixture) sockopt(e *Endpoint, peer transport.Peer, opt int) (value int) {
	e.table.RLock()
	defer e.table.RUnlock()
	raw, err := tcpConnOf(e.table.Peers[peer].link.Load().socket.Conn).SyscallConn()
	require.NoError(s.t, err)
	require.NoError(s.t, raw.Control(func(fd uintptr) {
		value, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, opt)
	}))
	require.NoError(s.t, err)
	return value
}

// The kernel holds little unsent bulk, so that votes do not wait for it (spec D2). With its own limits it accepts
// several megabytes for a peer that reads nothing.
func TestKernelHoldsLittle(t *testing.T) {
	s := newFixture(t, nil)
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, 64<<10) })
	}}
	raw, err := dialer.Dial("tcp", s.victim.Addr().String())
	require.NoError(t, err)
	defer raw.Close()
	id, err := newIdentity(attacker, false)
	require.NoError(t, err)
	conn, err := id.dial(t.Context(), raw, s.victim.self, allowProof)
	require.NoError(t, err)
	_, err = conn.Read(make([]byte, headerBytes))
	require.NoError(t, err)

	peer, f := transporttest.PeerOf(attacker), transport.Frame{Class: transport.Bulk, Data: make([]byte, 64<<10)}
	still := 0
	s.eventually(func() bool {
		for still++; s.victim.Send(peer, f); {
			still = 0
		}
		return still > 50
	}, "the queue stays full")
	for _, l := range s.victim.Links() {
		if l.Peer == peer {
			require.Less(t, l.BytesOut, uint64(1<<20))
		}
	}
}

const childEnv = "TWOTHIRDS_TEST_CHILD" // the address that the child process dials

// TestMain runs the test binary as a member in its own process if childEnv is set.
func TestMain(m *testing.M) {
	if addr := os.Getenv(childEnv); addr != "" {
		runChild(addr)
	}
	os.Exit(m.Run())
}

// runChild runs a correct member that dials the victim and prints a line for each link, until it is killed.
func runChild(addr string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	cfg := testConfig()
	cfg.Key, cfg.Listener = friend, ln
	cfg.Members = map[transport.Peer]string{transporttest.PeerOf(victim): addr}
	cfg.Handler = ignoreFrames
	cfg.OnUp = func(p transport.Peer) { fmt.Println(hex.EncodeToString(p[:])) }
	if _, err := New(cfg); err != nil {
		panic(err)
	}
	select {}
}

// After SIGSTOP a process's kernel goes on acknowledging, so only the missing pings show that it is stopped. The link
// must be reported down, the sender's memory must stay bounded, and the link must come up again after SIGCONT.
func TestStoppedProcess(t *testing.T) {
	longtest.Slow(t)
	child := transporttest.PeerOf(friend)
	cfg := testConfig()
	cfg.Key, cfg.Listener, cfg.Handler = victim, listen(t), ignoreFrames
	cfg.Members = map[transport.Peer]string{child: ""}
	cfg.IdleTimeout = time.Second // the only one below waitMax
	e, err := New(cfg)
	require.NoError(t, err)
	defer e.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = append(os.Environ(), childEnv+"="+e.Addr().String())
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer func() { cancel(); _ = cmd.Wait() }()
	lines := bufio.NewScanner(stdout)
	require.True(t, lines.Scan(), "child is up")
	connected := func() bool { return e.Links()[0].Connected }
	require.True(t, assertEventually(connected))

	require.NoError(t, cmd.Process.Signal(syscall.SIGSTOP))
	before := heapBytes()
	require.True(t, assertEventually(func() bool {
		for range longtest.Pick(5, 100) {
			e.Send(child, transport.Frame{Class: transport.Bulk, Data: make([]byte, 128<<10)})
		}
		return !connected()
	}), "reported down")
	require.Less(t, heapBytes(), before+64<<20, "memory is bounded")
	require.True(t, assertEventually(func() bool { return e.Refused()[transport.ReasonIdle] == 1 }), "and why")

	require.NoError(t, cmd.Process.Signal(syscall.SIGCONT))
	require.True(t, assertEventually(connected), "comes back")
	require.True(t, lines.Scan(), "and knows it")
}

func heapBytes() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

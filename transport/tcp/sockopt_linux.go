package tcp

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// unsentBytesMax bounds the unsent data in the kernel. The kernel sends data in order, so a later vote would have to
// wait for all bulk data in it (spec D2). All connections of a replica share its link, so each drains slowly.
const unsentBytesMax = 16 << 10

// setSocketOptions sets TCP_USER_TIMEOUT, without which a write to an unreachable peer fails only after many minutes of
// retransmission, and bounds the unsent data. A socket may refuse one option and take the other.
func setSocketOptions(conn syscall.Conn, userTimeout time.Duration) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	ms := int(min(userTimeout.Milliseconds(), 1<<31-1))
	return raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, ms)
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentBytesMax)
	})
}

//go:build unix

package interrupt

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// hungUp reports whether f is one of these kinds of file, and its other end is closed.
func hungUp(f *os.File, kinds os.FileMode) bool {
	info, err := f.Stat()
	if err != nil || info.Mode()&kinds == 0 {
		return false
	}
	polled := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLOUT}}
	for {
		if _, err := unix.Poll(polled, 0); !errors.Is(err, unix.EINTR) {
			return polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
		}
	}
}

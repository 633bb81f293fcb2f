//go:build !race && !386 && !s390x

package sockio

import (
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// Read is like syscall.Read for a non-blocking socket.
func Read(fd uintptr, b []byte) (int, error) {
	return transfer(syscall.SYS_RECVFROM, fd, b, syscall.MSG_DONTWAIT)
}

// Write is like syscall.Write for a non-blocking socket.
func Write(fd uintptr, b []byte) (int, error) {
	return transfer(syscall.SYS_SENDTO, fd, b, syscall.MSG_DONTWAIT|syscall.MSG_NOSIGNAL)
}

// transfer makes one call. With MSG_DONTWAIT it cannot block, even if somebody has changed the mode of the descriptor.
func transfer(call, fd uintptr, b []byte, flags uintptr) (int, error) {
	var (
		n     uintptr
		errno syscall.Errno
	)
	if watch.running() {
		n, _, errno = syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), flags, 0, 0)
	} else { // this call wakes the monitor, which then learns of the timer
		n, _, errno = syscall.Syscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), flags, 0, 0)
	}
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}

const (
	// period bounds the monitor's sleep. It needs up to 20 ms more to preempt a goroutine.
	period = 5 * time.Millisecond
	// idlePeriods is how long the timer goes on after the last call.
	idlePeriods = 4
)

// A watchdog keeps a timer running for as long as sockets are in use.
type watchdog struct {
	timer *time.Timer
	left  atomic.Int32 // periods until the timer stops; 0 if it has stopped
}

var watch watchdog

// The timer is created here, so that it belongs to no bubble of testing/synctest.
func init() {
	watch.timer = time.AfterFunc(time.Hour, watch.tick)
	watch.timer.Stop()
}

// running keeps the timer going for another idlePeriods, and reports whether it was running already.
func (w *watchdog) running() bool {
	if w.left.Load() == idlePeriods {
		return true
	}
	if inBubble() { // Reset would add the period to the bubble's clock, which is decades ahead of the timer's
		return false
	}
	if w.left.Swap(idlePeriods) > 0 {
		return true
	}
	w.timer.Reset(period)
	return false
}

// inBubble reports whether the caller runs under testing/synctest, where the time has no monotonic reading.
func inBubble() bool {
	now := time.Now()
	return now == now.Round(0) //nolint:staticcheck // unlike Equal, == notices that Round has removed the reading
}

func (w *watchdog) tick() {
	if w.left.Add(-1) > 0 {
		w.timer.Reset(period)
	}
}

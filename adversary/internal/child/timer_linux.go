package child

import (
	"syscall"
	"time"
	"unsafe"
)

// setTimer has the kernel kill this process after a delay, and reports whether it will. Unlike a goroutine, such a
// timer is on time even if all processors are busy.
func setTimer(delay time.Duration) bool {
	const monotonic = 1
	event := struct { // sigevent
		_      uintptr
		signal int32
		_      [60]byte // zero selects SIGEV_SIGNAL
	}{signal: int32(syscall.SIGKILL)}
	var id int32
	if _, _, errno := syscall.RawSyscall(syscall.SYS_TIMER_CREATE, monotonic, uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&id))); errno != 0 {
		return false
	}
	times := [2]syscall.Timespec{1: syscall.NsecToTimespec(max(delay.Nanoseconds(), 1))} // the interval and the first expiry
	_, _, errno := syscall.RawSyscall6(syscall.SYS_TIMER_SETTIME, uintptr(id), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
	return errno == 0
}

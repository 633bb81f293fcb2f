package clock

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// kernelError returns the largest error that the kernel reports for the wall clock. It fails with an ErrUnsynchronized
// if the kernel cannot be asked or does not consider the clock synchronized.
func kernelError() (time.Duration, error) {
	var t unix.Timex
	state, err := unix.Adjtimex(&t) // with Modes 0 it only reads, which needs no capability
	return judge(state, &t, err)
}

// kernelErrorMax is the value at which the kernel's error estimate saturates, in microseconds.
const kernelErrorMax = 16_000_000

// judge interprets the result of adjtimex.
func judge(state int, t *unix.Timex, err error) (time.Duration, error) {
	switch {
	case err != nil:
		return 0, unknownTime(fmt.Sprintf("the kernel's clock status cannot be read (adjtimex: %v): allow that system call "+
			"(under systemd, replace ProtectClock=yes with CapabilityBoundingSet=~CAP_SYS_TIME), or set trust_clock (clock.SystemWall.Vouched)", err))
	case t.Maxerror < 0 || t.Maxerror >= kernelErrorMax:
		return 0, ErrUnsynchronized
	case t.Status&unix.STA_UNSYNC != 0: // the kernel starts at kernelErrorMax, so a service has lowered the error
		return 0, unknownTime("a time service has reported the clock's error but has not marked the clock as synchronized: " +
			"if it is chrony, add rtcsync to chrony.conf and restart it; otherwise check that the service reaches its time servers")
	case state == unix.TIME_ERROR:
		return 0, ErrUnsynchronized
	}
	return time.Duration(t.Maxerror) * Microsecond, nil
}

//go:build !linux

package clock

import "time"

// kernelError always fails, because only Linux reports the wall clock's error.
func kernelError() (time.Duration, error) {
	return 0, unknownTime("only Linux reports whether the wall clock is synchronized: make sure that it is, and set trust_clock (clock.SystemWall.Vouched)")
}

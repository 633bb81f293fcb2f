//go:build !linux

package clock

import "time"

// kernelError knows nothing of the wall clock's error on this system.
func kernelError() (time.Duration, error) {
	return 0, unknownTime("only Linux reports whether the wall clock is synchronized: make sure that it is, and set clock.SystemWall.Vouched")
}

//go:build !linux

package child

import "time"

func setTimer(time.Duration) bool { return false }

package solo

import (
	"testing"
	"time"
)

// SetRealClock replaces the real clock until the end of a test, which must not be parallel.
func SetRealClock(t *testing.T, now func() time.Time, sleep func(time.Duration)) {
	realNow = now
	realSleep = sleep
	t.Cleanup(func() {
		realNow = time.Now
		realSleep = time.Sleep
	})
}

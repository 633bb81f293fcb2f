// Package sleep blocks a goroutine until the replica stops at the latest. If that is the reader of a link, the transport
// applies backpressure to the peer (spec D2, D5).
package sleep

import "time"

// For returns when d has passed or one of the channels is closed. A channel may be nil.
func For(d time.Duration, done, wake <-chan struct{}) {
	if d <= 0 {
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-done:
	case <-wake:
	}
}

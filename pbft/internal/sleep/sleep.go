// Package sleep blocks a goroutine until the replica stops at the latest. If that is the reader of a link, the transport
// applies backpressure to the peer (spec D2, D5).
package sleep

import "time"

// For returns when d has passed or one of the channels is ready. A channel may be nil.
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

// A Signal wakes one goroutine, now or when it next waits. Wakes that it has not received count as one.
type Signal chan struct{}

// NewSignal returns a Signal that has no wake pending.
func NewSignal() Signal { return make(Signal, 1) }

// Wake never blocks.
func (s Signal) Wake() {
	select {
	case s <- struct{}{}:
	default:
	}
}

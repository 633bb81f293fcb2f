// Package nonce gives clients and replicas the nonces with which they open sessions (spec X1).
package nonce

import (
	"sync/atomic"
	"time"
)

var calls atomic.Uint64

// FromClock returns the wall clock in nanoseconds, plus the number of calls in this process. The clock makes nonces rise
// across processes, and the count makes them rise if a coarse or virtual clock has not advanced. An opening that repeats
// its predecessor's nonce would get that session, and with it the results of other operations.
func FromClock() uint64 { return uint64(time.Now().UnixNano()) + calls.Add(1) }

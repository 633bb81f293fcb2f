// Package goroutine identifies the calling goroutine, so that a replica can detect re-entrant calls. It starts no
// goroutine.
//
// A replica needs that for one purpose only. If the application or the logger calls a method of the replica that waits
// for the calling goroutine, the method must return pbft.ErrReentrant instead of deadlocking, and those callbacks have
// no context that could carry a mark.
package goroutine

import (
	"runtime"

	"github.com/petermattis/goid"
)

// fast reports whether package goid reads the right field. It depends on the layout of the runtime's structures, which
// a newer Go may change.
var fast = goid.Get() == fromStack()

// ID returns a number that no other goroutine of this process has or had.
func ID() int64 {
	if fast {
		return goid.Get()
	}
	return fromStack()
}

// fromStack reads the number from the first line of a stack trace, which takes some microseconds.
func fromStack() int64 {
	var buf [64]byte
	return goid.ExtractGID(buf[:runtime.Stack(buf[:], false)])
}

package httpgateway

import (
	"runtime"
	"sync"
	"time"
)

// A stream that reads old events encodes them as fast as it can, and the Go scheduler serves goroutines, not sources. With hundreds
// of such streams, one source would take nearly all of the gateway's processor time, and each step of another caller would wait
// behind them. So the streams of a source take turns for long writes, and together use at most half of the processors.

const (
	shortWrite = 4 << 10 // bytes that need no turn, so that new events do not wait

	// turnMax ends a turn whose write is still blocked, so that a slow reader does not hold up the other users of its proxy.
	turnMax = 50 * time.Millisecond
)

// turns is a semaphore for the long writes of one source.
type turns chan struct{}

func newTurns() turns { return make(turns, max(runtime.GOMAXPROCS(0)/2, 1)) }

// take waits until so many bytes may be written, and returns the function that ends the turn.
func (t turns) take(bytes int) (end func()) {
	if bytes <= shortWrite {
		return func() {}
	}
	t <- struct{}{}
	release := sync.OnceFunc(func() { <-t })
	limit := time.AfterFunc(turnMax, release)
	return func() {
		limit.Stop()
		release()
	}
}

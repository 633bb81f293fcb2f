package httpgateway

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// A stream that reads old events encodes them as fast as it can, and the Go scheduler serves goroutines, not sources. With hundreds
// of such streams, one source would take nearly all of the gateway's processor time, and each step of another caller would wait
// behind them. So the streams of a source take turns for long writes, and together use at most half of the processors.

const (
	shortWrite = 4 << 10 // bytes that need no turn, so that new events do not wait

	// turnMax ends a turn whose write is still blocked, so a slow reader delays the other users of its proxy only that long.
	turnMax = 50 * time.Millisecond
)

// turns is a semaphore for the long writes of one source.
type turns chan struct{}

func newTurns() turns { return make(turns, max(runtime.GOMAXPROCS(0)/2, 1)) }

// take waits until so many bytes may be written, and returns the function that ends the turn. It stops waiting if ctx ends.
func (t turns) take(ctx context.Context, bytes int) (end func()) {
	if bytes <= shortWrite {
		return func() {}
	}
	select {
	case t <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	release := sync.OnceFunc(func() { <-t })
	limit := time.AfterFunc(turnMax, release)
	return func() {
		limit.Stop()
		release()
	}
}

// sendInTurn is send for about so many bytes of events. Once ctx has ended, it skips this write and all later ones, so the
// reader can resume from its last id.
func (s *stream) sendInTurn(ctx context.Context, bytes int, write func()) {
	end := s.turns.take(ctx, bytes)
	defer end()
	if ctx.Err() == nil {
		s.send(write)
	}
}

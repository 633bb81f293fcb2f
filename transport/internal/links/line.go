package links

import (
	"sync/atomic"
	"time"
)

// line applies backpressure to the long frames of clients while the Handlers hold too many (spec D2).
//
// Frames that have waited resume in turns. If all resumed at once they could exhaust the budget, so a member that
// stalls the Handlers for a while could end the links of correct clients.
type line struct {
	limit    int64
	handling atomic.Int64  // bytes of the links whose Handler runs
	handled  Signal        // raised when handling falls
	waiting  atomic.Int64  // number of readers in await
	front    chan struct{} // holds one element while a reader is the first of those that wait
	turns    chan struct{} // holds one element for each turn that has not ended
}

// TurnTimer starts a timer that calls expire when a turn has lasted too long. The transport owns the clock.
type TurnTimer func(expire func()) *time.Timer

// newLine returns a line whose turns together allow frames of a quarter of the limit.
func newLine(limit, frameBytesMax int) *line {
	return &line{
		limit: int64(limit), handled: NewSignal(),
		front: make(chan struct{}, 1), turns: make(chan struct{}, max(limit/4/frameBytesMax, 1)),
	}
}

func (l *line) full() bool { return l.handling.Load() > l.limit }

// await waits until the Handlers are within the limit and a turn is free. Callers pass in order. It returns nil if done
// is closed first.
func (l *line) await(done <-chan struct{}, timeTurn TurnTimer) *turn {
	l.waiting.Add(1)
	defer l.waiting.Add(-1)
	select {
	case l.front <- struct{}{}:
		defer func() { <-l.front }()
	case <-done:
		return nil
	}
	for l.full() {
		select {
		case <-l.handled:
		case <-done:
			return nil
		}
	}
	select {
	case l.turns <- struct{}{}:
	case <-done:
		return nil
	}
	t := &turn{line: l}
	t.timer = timeTurn(t.release)
	return t
}

// turn lets one frame grow without waiting again. A nil turn has ended.
type turn struct {
	line  *line
	timer *time.Timer
	ended atomic.Bool
}

func (t *turn) lasts() bool { return t != nil && !t.ended.Load() }

func (t *turn) release() {
	if t.ended.CompareAndSwap(false, true) {
		<-t.line.turns
	}
}

func (t *turn) end() {
	if t != nil {
		t.timer.Stop()
		t.release()
	}
}

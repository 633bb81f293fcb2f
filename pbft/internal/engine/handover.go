package engine

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/internal/protocol/node"
)

// handover connects HandOver with the loop.
type handover struct {
	wanted atomic.Bool
	begun  bool          // the loop has seen wanted; only it uses this
	done   chan struct{} // closed when there is nothing left to wait for
	end    sync.Once
}

// HandOver prepares a graceful stop. If this replica is the primary, it resigns and waits until another one has taken
// over, for at most node.HandoverLimit (spec V8). Any other replica returns at once.
func (e *Engine) HandOver() {
	s := e.Status().Core
	if s.Primary != e.Core.Self && !e.handover.wanted.Load() || e.Err() != nil {
		return
	}
	limit, cancel := context.WithTimeout(context.Background(), node.HandoverLimit(s.Timeout))
	defer cancel()
	e.handover.wanted.Store(true)
	e.wake()
	select {
	case <-e.handover.done:
	case <-e.Done():
	case <-limit.Done():
		e.Log.Warn("stopping before another primary has taken over", "view", s.Target)
	}
}

// retires reports whether the next turn hands over.
func (e *Engine) retires() bool {
	e.handover.begun = e.handover.wanted.Load()
	return e.handover.begun && e.Peers.QuorumLinked()
}

// checkRetired ends the wait of HandOver. A closed link does not show that a member is down, but nothing can be handed
// over on it, so replicas that are closed together do not wait for each other.
func (e *Engine) checkRetired() {
	if h := &e.handover; h.begun && (e.node.Core().Retired() || !e.Peers.QuorumLinked()) {
		h.end.Do(func() { close(h.done) })
	}
}

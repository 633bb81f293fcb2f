package apply

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// An operation that needs the first clock readings is postponed, and its client submits it again at once (spec X14, X15).
// If the readings never come, that would order blocks in a loop. So the replica holds that client's requests for a second
// after each such postponement (spec X19). It does not hold them for longer, because the client can give up the operation
// only between two submissions.

// waitingMax bounds the clients that are remembered. Further ones could as well send new operations at any rate.
const waitingMax = 1 << 14

// waiting has the last postponement of each such client.
type waiting struct {
	used    atomic.Bool // spares all other requests the lock
	mu      sync.Mutex
	clients map[message.PublicKey]postponement
	swept   clock.Instant
}

type postponement struct {
	at    clock.Instant
	block message.Seq
}

// noteWaiting is the exec.Batch.OnAwaitTime of a replica.
func (x *Executor) noteWaiting(client message.PublicKey) {
	w := &x.waiting
	now := x.Clock.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.clients == nil {
		w.clients = make(map[message.PublicKey]postponement)
	}
	w.sweep(now)
	if len(w.clients) < waitingMax {
		w.clients[client] = postponement{now, x.executing}
	}
	w.used.Store(true)
}

// sweep forgets the postponements whose wait has ended, at most once a second. w.mu is held.
func (w *waiting) sweep(now clock.Instant) {
	if now.Sub(w.swept) < readings.Patience {
		return
	}
	w.swept = now
	maps.DeleteFunc(w.clients, func(_ message.PublicKey, p postponement) bool { return now.Sub(p.at) >= readings.Patience })
	w.used.Store(len(w.clients) > 0)
}

// AwaitsTime reports whether a client's requests must wait, because the store would postpone its operation again. Any
// goroutine may call it.
func (x *Executor) AwaitsTime(client message.PublicKey) bool {
	w := &x.waiting
	if !w.used.Load() {
		return false
	}
	now := x.Clock.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sweep(now)
	p, ok := w.clients[client]
	agenda := x.Agenda()
	answered := agenda != nil && agenda.Answered >= p.block
	return ok && !answered && now.Sub(p.at) < readings.Patience
}

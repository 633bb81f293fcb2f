package tcp

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

// writers are the goroutines that an endpoint's links to clients share. The replies to a block thus cost one wake-up
// and not one for each client, and an idle client needs no writing goroutine. Links take turns, with one batch each.
type writers struct {
	wake    links.Signal
	askedAt atomic.Int64 // when quiet was called last

	mu          sync.Mutex
	first, last *link // the links that wait, joined by output.next
	waiting     int
}

// recruitAt is the number of waiting links at which a writer wakes another one.
const recruitAt = 64

func (e *Endpoint) startWriters() {
	e.writers.wake = links.NewSignal()
	for range runtime.GOMAXPROCS(0) {
		e.running.Go(e.runWriter)
	}
}

func (e *Endpoint) runWriter() {
	for {
		select {
		case <-e.writers.wake:
		case <-e.ctx.Done():
			return
		}
		for l := e.writers.take(); l != nil; l = e.writers.take() {
			e.takeTurn(l)
		}
	}
}

// takeTurn writes one batch. It leaves a link whose client is slow to a goroutine of its own (spec D2).
func (e *Endpoint) takeTurn(l *link) {
	switch {
	case !l.tryWrite():
		e.running.Go(func() {
			if err := l.drain(); err != nil {
				l.end(err)
			}
		})
	case !l.queue.Release():
		e.writers.add(l)
	}
}

// quiet reports whether burstGap has passed since its last call. If not, frames are being sent to many clients.
func (w *writers) quiet(now time.Duration) bool {
	return now-time.Duration(w.askedAt.Swap(int64(now))) >= burstGap
}

// add passes a link's queue from the caller to the writers.
func (w *writers) add(l *link) {
	w.mu.Lock()
	wasEmpty := w.first == nil
	if wasEmpty {
		w.first = l
	} else {
		w.last.out.next = l
	}
	w.last = l
	w.waiting++
	w.mu.Unlock()
	if wasEmpty {
		w.wake.Raise()
	}
}

// take returns the link that has waited longest, or nil.
func (w *writers) take() *link {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.first
	if l == nil {
		return nil
	}
	if w.first, l.out.next = l.out.next, nil; w.first == nil {
		w.last = nil
	}
	w.waiting--
	if w.waiting >= recruitAt {
		w.wake.Raise()
	}
	return l
}

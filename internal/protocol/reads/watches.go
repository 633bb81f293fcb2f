package reads

import "github.com/twothirds-bft/twothirds/pbft/message"

// watches holds each client's WATCH, which is either ready or parked (spec W4).
type watches struct {
	of     map[message.PublicKey]*Pending
	parked []*Pending
	kept   int // the length of parked after the last search for disconnected clients
}

// AddWatch takes a WATCH that has just arrived, in place of the client's earlier one. It is ready at once.
func (q *Queue) AddWatch(client message.PublicKey, m *message.Watch) {
	p := q.watches.of[client]
	switch {
	case p != nil:
		p.Watch = m
		if p.asker == nil {
			q.unpark(p.index)
		}
	case q.readyBytes < 2*queueBytes:
		if q.watches.of == nil {
			q.watches.of = make(map[message.PublicKey]*Pending)
		}
		p = &Pending{Client: client, Watch: m, size: readOverhead}
		q.watches.of[client] = p
		q.insert(p)
	}
}

// Park takes back a WATCH from Next that must wait for an event. Whenever the number of parked ones has doubled, it
// drops those of clients that are no longer connected.
func (q *Queue) Park(p *Pending, connected func(message.PublicKey) bool) {
	w := &q.watches
	if w.of[p.Client] != nil { // a newer one has arrived since Next
		return
	}
	p.asker, p.index = nil, len(w.parked)
	if w.of[p.Client], w.parked = p, append(w.parked, p); len(w.parked) <= 2*w.kept {
		return
	}
	for i := len(w.parked) - 1; i >= 0; i-- {
		if !connected(w.parked[i].Client) {
			delete(w.of, w.take(i).Client)
		}
	}
	w.kept = len(w.parked)
}

// Parked returns the number of WATCHes that wait for an event.
func (q *Queue) Parked() int { return len(q.watches.parked) }

// Emitted takes the number of the application's last event, and makes the WATCHes ready that have waited for it.
func (q *Queue) Emitted(last uint64) {
	for i := q.Parked() - 1; i >= 0; i-- {
		if q.watches.parked[i].Watch.After < last {
			q.unpark(i)
		}
	}
}

func (q *Queue) unpark(i int) { q.insert(q.watches.take(i)) }

// take removes a parked WATCH, and moves the last one to its place.
func (w *watches) take(i int) *Pending {
	p, last := w.parked[i], len(w.parked)-1
	w.parked[i], w.parked[last].index = w.parked[last], i
	w.parked[last], w.parked = nil, w.parked[:last]
	return p
}

package virtual

import "github.com/twothirds-bft/twothirds/internal/base/ration"

func (r *replica) supply() ration.Supply { return ration.Supply(r.node.Core().Supply()) }

// pauseClient stops reading a client's link after a frame, for as long as the throttle says (spec D5).
func (r *replica) pauseClient(l *link, bytes int) {
	r.pauses++
	l.reader.throttled = new(r.throttle.Begin(r.w.now, bytes))
	r.reviewPause(l, l.reader.throttled)
}

// reviewPause resumes a link if a pause is over, and otherwise plans the next review.
func (r *replica) reviewPause(l *link, pause *ration.Pause) {
	if l.closed() || l.reader.throttled != pause {
		return
	}
	wait := r.throttle.Wait(r.w.now, *pause)
	if wait > 0 {
		r.w.after(wait, func() { r.reviewPause(l, pause) })
		return
	}
	l.reader.throttled = nil
	l.reader.read()
}

// reviewPauses lets a replica that has become the primary resume all links.
func (r *replica) reviewPauses() {
	for _, c := range r.w.clients {
		if l := c.links[r.at]; l.reader.throttled != nil {
			r.reviewPause(l, l.reader.throttled)
		}
	}
}

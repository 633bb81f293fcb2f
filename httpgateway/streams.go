package httpgateway

import (
	"context"
	"slices"
	"sync"
)

// A stream never ends by itself. If places went to whoever came first, one source could keep all of them with idle streams. A
// fixed share would leave places unused, and would cut a proxy down to that share. So any source may take a free place, and
// once none is free, a source with few streams takes a place from the one with most. These invariants hold:
//
//   - No more streams run than there are places. A new stream waits until the one that it replaces has ended.
//   - After a replacement, the loser still has as many streams as the winner, so it cannot take the place back.
//   - A single source meets only the limit.

// streamPlaces divides Config.StreamsMax among the sources.
type streamPlaces struct {
	taken chan struct{} // a semaphore

	mu       sync.Mutex
	bySource map[sourceID][]*stream // oldest first; includes those that wait for a place, but not those that were replaced
}

func newStreamPlaces(limit int) *streamPlaces {
	return &streamPlaces{taken: make(chan struct{}, limit), bySource: make(map[sourceID][]*stream)}
}

// take reports whether a stream has got a place, which it must then release. ctx must end if s.end is called.
func (p *streamPlaces) take(ctx context.Context, s *stream) bool {
	placed, replaces := p.enter(s)
	if !replaces {
		return placed
	}
	ctx, cancel := context.WithTimeout(ctx, s.g.cfg.Timeout)
	defer cancel()
	select {
	case p.taken <- struct{}{}:
		return true
	case <-ctx.Done():
		p.forget(s)
		return false
	}
}

// enter takes a free place, or else ends a stream that s may replace.
func (p *streamPlaces) enter(s *stream) (placed, replaces bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	placed = tryOccupy(p.taken)
	if !placed {
		replaces = p.endOneAbove(len(p.bySource[s.source]) + 1)
	}
	if placed || replaces {
		s.turns = p.turnsOf(s.source)
		p.bySource[s.source] = append(p.bySource[s.source], s)
	}
	return placed, replaces
}

func (p *streamPlaces) turnsOf(source sourceID) turns {
	if others := p.bySource[source]; len(others) > 0 {
		return others[0].turns
	}
	return newTurns()
}

// endOneAbove ends the oldest stream of the source that has most, if that has more than so many.
func (p *streamPlaces) endOneAbove(streams int) bool {
	var most []*stream
	for _, list := range p.bySource {
		if len(list) > len(most) {
			most = list
		}
	}
	if len(most) <= streams {
		return false
	}
	oldest := most[0]
	p.forgetLocked(oldest)
	oldest.end()
	return true
}

func (p *streamPlaces) release(s *stream) {
	p.forget(s)
	<-p.taken
}

func (p *streamPlaces) forget(s *stream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forgetLocked(s)
}

func (p *streamPlaces) forgetLocked(s *stream) {
	rest := slices.DeleteFunc(p.bySource[s.source], func(other *stream) bool { return other == s })
	if len(rest) == 0 {
		delete(p.bySource, s.source)
		return
	}
	p.bySource[s.source] = rest
}

package shrink

import (
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// variants tries changes that do not simplify the scenario but may shorten it: other seeds, more frequent checkpoints,
// and earlier crashes.
func (s *shrinker) variants() bool {
	for k := range uint64(20) {
		c := s.best
		c.Seed = k
		s.shorter(c, k < s.best.Seed)
	}
	for _, k := range []int{1, 2, 4} {
		c := s.best
		c.Interval, c.Window = k, min(c.Window, k)
		s.shorter(c, false)
	}
	for i := range s.best.Crashes {
		s.crashEarlier(i)
	}
	return false
}

// earlyEffects covers the writes, syncs and sends of a replica in a small cluster up to its first decisions.
const earlyEffects = 40

// crashEarlier moves a crash that follows an effect to each of the first effects of each replica. A bug may need a
// crash at one step of one role, and the original replica may get that role only after a view change. Each crash is
// also tried without the rules, which may have served only to delay that step until the original crash.
func (s *shrinker) crashEarlier(i int) {
	for effect := 1; effect < min(s.best.Crashes[i].Effect, earlyEffects); effect++ {
		for r := range replicas(&s.best) {
			c := clone(s.best)
			c.Crashes[i].Replica = r
			c.Crashes[i].Effect = effect
			s.shorter(c, false)
			c.Rules = nil
			s.shorter(c, false)
		}
	}
}

// shorter keeps a candidate if it has fewer events or, with same, equally many.
func (s *shrinker) shorter(c sim.Scenario, same bool) {
	s.eventsMax = s.events
	if !same {
		s.eventsMax--
	}
	s.attempt(c, s.cuts)
	s.eventsMax = unbounded
}

// losses replaces random message loss by cuts of the lost messages, which removes the randomness.
func (s *shrinker) losses() bool {
	if s.best.Links.LossPercent == 0 {
		return false
	}
	l := newLog(&s.best, s.live)
	l.losses = true
	s.watched(full(s.best, s.cuts), l)
	c := s.best
	c.Links.LossPercent = 0
	s.eventsMax = unbounded
	s.attempt(c, append(slices.Clip(s.cuts), l.lost...))
	return false
}

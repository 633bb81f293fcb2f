package shrink

import (
	"cmp"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// healLate moves Heal to shortly after the violation. Messages can then be dropped up to the violation, and a correct
// engine recovers afterwards, so the scenario can be kept as a regression test.
func (s *shrinker) healLate() bool {
	c := s.best
	c.Burst = c.Burst || c.Heal == 0 // without faults clients do not pause
	end := s.failure.At + s.failure.At/10 + 20*clock.Millisecond
	c.Heal = max(c.Heal, round(end, 2))
	if !s.live {
		s.attempt(c, s.cuts)
		s.late = s.failure.At < s.best.Heal
	}
	return false
}

// messages drops deliveries: first all outside the causal past of one or two processes, then whole kinds, then single
// ones. It begins with the kinds that are furthest from the protocol's normal case, which makes the result easier to
// follow. It reports whether it dropped any.
func (s *shrinker) messages() bool {
	events := s.events
	remote := func(a, b delivery) int { return cmp.Compare(b.kind, a.kind) }
	s.slice()
	s.groups(cut.every, remote)
	s.groups(cut.link, remote)
	s.single(nil)
	s.single(remote)
	s.replaceable()
	s.eventsMax = s.events
	return s.events < events
}

// slice drops the deliveries outside the causal past of one or two processes, if the violation does not need them.
func (s *shrinker) slice() {
	if s.live {
		return
	}
	n := replicas(&s.best) + len(s.best.Twins)
	var pasts [][]delivery
	for a := range n {
		for b := range a + 1 {
			pasts = append(pasts, s.log.past(a, b))
		}
	}
	slices.SortStableFunc(pasts, func(a, b []delivery) int { return cmp.Compare(len(a), len(b)) })
	for _, p := range pasts {
		if len(p) < len(s.log.delivered) && s.only(p) {
			return
		}
	}
}

// groups drops groups of similar deliveries, each at once.
func (s *shrinker) groups(of func(cut) cut, order func(a, b delivery) int) {
	var list []cut
	for _, d := range slices.SortedStableFunc(slices.Values(s.log.delivered), order) {
		if c := of(d.cut); !slices.Contains(list, c) {
			list = append(list, c)
		}
	}
	Reduce(list, func(rest []cut) bool {
		return s.only(slices.DeleteFunc(slices.Clone(s.log.delivered), func(d delivery) bool { return !slices.Contains(rest, of(d.cut)) }))
	})
}

// single drops runs of deliveries, which halve in length down to single ones. order is the order of the deliveries, or
// nil for that of time.
func (s *shrinker) single(order func(a, b delivery) int) {
	ordered := func() []delivery {
		list := slices.Clone(s.log.delivered)
		if order != nil {
			slices.SortStableFunc(list, order)
		}
		return list
	}
	for size := len(s.log.delivered); size > 0; size /= 2 {
		list := ordered()
		for i := 0; i < len(list) && !s.spent(); {
			rest := slices.Delete(slices.Clone(list), i, min(i+size, len(list)))
			if s.only(rest) {
				list = ordered()
			} else {
				i += size
			}
		}
	}
}

// replaceable drops single deliveries, and accepts that others take their place, such as repeats.
func (s *shrinker) replaceable() {
	for _, d := range slices.Clone(s.log.delivered) {
		s.eventsMax = s.events - 1
		s.trySeeds(s.best, append(slices.Clip(s.cuts), d.cut))
	}
}

// only runs the scenario with only the deliveries in kept.
func (s *shrinker) only(kept []delivery) bool {
	s.eventsMax = s.events - 1
	return s.trySeeds(s.best, s.log.without(s.cuts, kept))
}

// without returns cuts that drop all deliveries except kept, and those that would replace them, such as repeats.
func (l *log) without(cuts []cut, kept []delivery) []cut {
	links := make(map[cut][]int) // by link: the numbers of kept messages
	kinds := make(map[cut]bool)
	for _, d := range kept {
		links[d.link()] = append(links[d.link()], d.nth)
		kinds[d.every()] = true
	}
	out := slices.Clone(cuts)
	add := func(c cut) {
		if !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	for _, d := range l.delivered {
		link := d.link()
		switch {
		case !kinds[d.every()]:
			add(d.every())
		case links[link] == nil:
			add(link)
		case d.nth < slices.Max(links[link]) && !slices.Contains(links[link], d.nth):
			add(d.cut)
		}
	}
	for link, nths := range links {
		out = l.tail(out, link, slices.Max(nths))
	}
	slices.SortFunc(out, cut.compare)
	return out
}

// tail adds a cut of all messages that are sent on a link after the nth of its kind.
func (l *log) tail(cuts []cut, link cut, nth int) []cut {
	sent := l.sent[link]
	last := sent[nth-1]
	next := 2*last + clock.Millisecond
	for k := nth; k < len(sent); k++ {
		if sent[k] > last {
			next = sent[k]
			break
		}
		cuts = append(cuts, cut{kind: link.kind, from: link.from, to: link.to, nth: k + 1}) // sent at the same time
	}
	since := last
	for digits := 1; since <= last; digits++ {
		since = round(next, digits)
	}
	cuts = slices.DeleteFunc(cuts, func(c cut) bool { return c.since > 0 && c.link() == link })
	link.since = since
	return append(cuts, link)
}

// fewerCuts removes cuts that have no effect.
func (s *shrinker) fewerCuts() bool {
	cuts := len(s.cuts)
	Reduce(s.cuts, func(rest []cut) bool { return s.attempt(s.best, rest) })
	return len(s.cuts) < cuts
}

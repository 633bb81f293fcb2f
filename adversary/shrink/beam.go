package shrink

import (
	"cmp"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

const (
	eventsGoal = 25 // events; for a longer reproduction, other scenarios are searched as well
	beamWidth  = 6  // reproductions that the beam search keeps
)

// searchNearby looks for a shorter reproduction among scenarios similar to the one before messages were dropped.
// Dropping messages one by one ends in a local minimum, which may be far from the shortest reproduction.
func (s *shrinker) searchNearby(base repro) {
	if s.live || s.events <= eventsGoal {
		return
	}
	least := s.repro
	for _, from := range s.beam(base) {
		if s.spentBy(descentShare) || least.events <= eventsGoal {
			break
		}
		s.repro, s.late = from, false
		s.descend()
		if s.events < least.events {
			least = s.repro
		}
	}
	s.repro, s.late = least, true
}

// beam returns reproductions of the violation, shortest first. It is a beam search: it tries random neighbours of the
// best reproductions so far, and random small scenarios.
func (s *shrinker) beam(base repro) []repro {
	list := []repro{base}
	for i := uint64(0); !s.spentBy(searchShare); i++ {
		rng := rand.New(rand.NewPCG(i, 0))
		c, cuts := list[rng.IntN(len(list))].neighbour(rng)
		if i%2 == 0 {
			c, cuts = base.small(rng), nil
		}
		s.repro, s.late, s.eventsMax, s.seeds, s.lateness = base, false, unbounded, 0, base.failure.At+clock.Second
		if s.attempt(c, cuts) {
			list = append(list, s.repro)
			slices.SortStableFunc(list, func(a, b repro) int { return cmp.Compare(a.least(), b.least()) })
			list = list[:min(len(list), beamWidth)]
		}
	}
	return list
}

// neighbour returns a similar scenario in which other messages are dropped.
func (s *repro) neighbour(rng *rand.Rand) (sim.Scenario, []cut) {
	c := s.best
	if rng.IntN(2) == 0 {
		c.Seed = uint64(rng.IntN(100))
	}
	cuts := slices.DeleteFunc(slices.Clone(s.cuts), func(cut) bool { return rng.IntN(4) == 0 })
	for n := 1 << rng.IntN(5); n > 0 && len(s.log.delivered) > 0; n-- {
		x := s.log.delivered[rng.IntN(len(s.log.delivered))].cut
		switch rng.IntN(4) {
		case 0:
			x = x.link()
		case 1:
			x = x.every()
		}
		cuts = append(cuts, x)
	}
	return c, cuts
}

// named matches a replica in the text of a violation.
var named = regexp.MustCompile(`\breplicas? (\d+)`)

// least returns an upper bound for the number of messages that the violation needs: those in the causal past of the
// replica that its text names, or all.
func (s *repro) least() int {
	m := named.FindStringSubmatch(s.failure.What)
	if m == nil {
		return len(s.log.delivered)
	}
	r, err := strconv.Atoi(m[1])
	if err != nil {
		return len(s.log.delivered)
	}
	return len(s.log.past(r))
}

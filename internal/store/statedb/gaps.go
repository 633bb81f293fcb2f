package statedb

import (
	"math/rand/v2"
	"strings"

	"github.com/tidwall/btree/v2"
)

// gapBytesMax bounds the memory of the gaps. Beyond it, random ones are forgotten, and a range has to find them again.
// Forgetting the oldest would lose each gap just before its use if many queues are served in turn.
const gapBytesMax = 4 << 20

// gap says that no entry exists with from <= key < to.
type gap struct{ from, to string }

func (g gap) bytes() int { return overhead + len(g.from) + len(g.to) }

// gaps is a cache of gaps, which neither overlap nor touch. A deleted key stays among the pending writes until a
// commit, and in Pebble until a compaction. Without this cache, each range would step over it again (ADR 079).
type gaps struct {
	byEnd  btree.Map[string, gap]
	bytes  int
	random rand.PCG
}

// next returns the gap that contains key, or else the first one after it.
func (s *gaps) next(key string) (next gap, ok bool) {
	_, next, ok = s.byEnd.SeekNext(key)
	return next, ok
}

// previous returns the last gap that begins below key, or else the zero gap.
func (s *gaps) previous(key string) gap {
	if g, ok := s.next(key); ok && g.from < key {
		return g
	}
	for _, g := range s.byEnd.Descend(key) {
		return g
	}
	return gap{}
}

// add remembers a gap, and merges it with those that it overlaps or touches.
func (s *gaps) add(g gap) {
	g = gap{shorten(g.from), shorten(g.to)}
	var merged []gap
	for _, old := range s.byEnd.Ascend(g.from) {
		if old.from > g.to {
			break
		}
		merged = append(merged, old)
	}
	for _, old := range merged {
		s.remove(old)
		g = gap{min(g.from, old.from), max(g.to, old.to)}
	}
	s.insert(g)
}

// shorten drops the bytes of a bound that no comparison with a key can reach.
func shorten(bound string) string {
	if len(bound) > KeyMax+1 {
		return strings.Clone(bound[:KeyMax+1])
	}
	return bound
}

// split takes a key that now exists out of its gap.
func (s *gaps) split(key string) {
	g, ok := s.next(key)
	if !ok || key < g.from {
		return
	}
	s.remove(g)
	s.insert(gap{g.from, key})
	s.insert(gap{successor(key), g.to})
}

func (s *gaps) insert(g gap) {
	if g.from >= g.to {
		return
	}
	for s.bytes+g.bytes() > gapBytesMax {
		_, victim := s.byEnd.GetAt(rand.New(&s.random).IntN(s.byEnd.Len()))
		s.remove(victim)
	}
	put(&s.byEnd, g.to, g)
	s.bytes += g.bytes()
}

func (s *gaps) remove(g gap) {
	s.byEnd.Delete(g.to)
	s.bytes -= g.bytes()
}

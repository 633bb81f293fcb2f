package shrink

import (
	"crypto/sha256"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// shrinker holds the state of a search.
type shrinker struct {
	repro
	o         Options
	given     sim.Scenario
	start     time.Duration
	live      bool           // the violation is one of liveness
	late      bool           // Heal must stay after the violation
	eventsMax int            // limit for the events of accepted candidates; while it is unbounded, candidates may have slightly more events than now
	lateness  clock.Duration // how much later the violation may occur
	seeds     int            // number of other seeds to try for a candidate that does not fail
	phase     string
	before    int
	plays     int
	seen      map[[32]byte]bool
}

// repro is a failing scenario, with the messages to drop.
type repro struct {
	best    sim.Scenario
	cuts    []cut
	failure *sim.Failure
	hash    uint64
	events  int
	log     *log
}

const (
	liveness   = "I13"      // the invariant whose violations need special care: losing every message would break it
	noScenario = "scenario" // the oracle that sim.Play reports for an invalid scenario
	unbounded  = math.MaxInt
)

func newShrinker(sc sim.Scenario, o Options) *shrinker {
	if o.Time == 0 && o.Plays == 0 {
		o.Time = 30 * time.Second
	}
	if o.Same == nil {
		o.Same = func(a, b *sim.Failure) bool { return a.Oracle == b.Oracle }
	}
	if o.Play == nil {
		o.Play = sim.Play
	}
	if o.Clock == nil {
		c := clock.System()
		start := c.Now()
		o.Clock = func() time.Duration { return c.Now().Sub(start) }
	}
	return &shrinker{o: o, start: o.Clock(), given: sc, seen: make(map[[32]byte]bool), eventsMax: unbounded}
}

func (s *shrinker) elapsed() time.Duration { return s.o.Clock() - s.start }

// These fractions of the budget end the search in small scenarios, the search for other reproductions, and the
// reduction of those found.
const (
	smallShare   = 0.2
	searchShare  = 0.5
	descentShare = 0.8
)

// spentBy reports whether this share of the budget is spent.
func (s *shrinker) spentBy(part float64) bool {
	return s.spent() || s.o.Time > 0 && s.elapsed().Seconds() >= part*s.o.Time.Seconds() ||
		s.o.Plays > 0 && float64(s.plays) >= part*float64(s.o.Plays)
}

func (s *shrinker) spent() bool { return s.overdue() || s.o.Plays > 0 && s.plays >= s.o.Plays }

// overdue reports whether the time is up or Stop is closed.
func (s *shrinker) overdue() bool {
	select {
	case <-s.o.Stop:
		return true
	default:
	}
	return s.o.Time > 0 && s.elapsed() >= s.o.Time
}

// try runs a candidate, and keeps it if it fails in the same way. It may try other seeds.
func (s *shrinker) try(c sim.Scenario) bool { return s.trySeeds(c, s.cuts) }

func (s *shrinker) trySeeds(c sim.Scenario, cuts []cut) bool {
	if s.attempt(c, cuts) {
		return true
	}
	for k := range s.seeds {
		c.Seed = uint64(k)
		if s.attempt(c, cuts) {
			return true
		}
	}
	return false
}

// attempt runs a candidate with cuts, and keeps it if it fails in the same way and within the limits.
func (s *shrinker) attempt(c sim.Scenario, cuts []cut) bool {
	key := fingerprint(&c, cuts)
	if s.spent() || s.seen[key] || s.live && !s.fair(&c) {
		return false
	}
	s.seen[key] = true
	r, l := s.play(full(c, cuts))
	if r.Failure == nil || !s.o.Same(s.failure, r.Failure) || l.events > l.most || s.late && r.Failure.At >= c.Heal {
		return false
	}
	s.repro = repro{c, cuts, r.Failure, r.Hash, l.events, l}
	if s.eventsMax < unbounded {
		s.eventsMax = l.events
	}
	if s.o.Progress != nil {
		r := s.report()
		s.o.Progress(s.phase, &r)
	}
	return true
}

// fingerprint identifies a candidate, so that none is run twice.
func fingerprint(c *sim.Scenario, cuts []cut) [32]byte {
	b := fmt.Appendf(nil, "%+v", *c)
	for _, x := range cuts {
		b = fmt.Appendf(b, " %d %t %d %d %d %d", x.kind, x.all, x.from, x.to, x.since, x.nth)
	}
	return sha256.Sum256(b)
}

// fair reports whether a candidate's liveness requirements are no stricter than those of the original scenario.
func (s *shrinker) fair(c *sim.Scenario) bool {
	if c.Limit != s.given.Limit || c.Heal > s.given.Heal || c.Until > 0 && c.Until < max(c.Decisions, 1) {
		return false
	}
	for _, r := range c.Rules {
		given := func(g sim.Rule) bool { return reflect.DeepEqual(g, r) }
		if r.Always && !slices.ContainsFunc(s.given.Rules, given) {
			return false
		}
	}
	return true
}

// full returns a scenario with its cuts as rules.
func full(c sim.Scenario, cuts []cut) sim.Scenario {
	c.Rules = append(slices.Clip(c.Rules), rules(cuts)...)
	return c
}

// play runs a scenario and records its events.
func (s *shrinker) play(c sim.Scenario) (*sim.Result, *log) {
	l := newLog(&c, s.live)
	l.most = s.eventsMax
	if s.failure != nil {
		l.most, l.overdue = min(s.eventsMax, s.events+s.events/8+eventsGoal), s.overdue
	}
	return s.watched(c, l), l
}

// watched runs a scenario with one more invariant. Unless the violation concerns liveness, it ends the run soon after
// the time of the current violation.
func (s *shrinker) watched(c sim.Scenario, by sim.Invariant) *sim.Result {
	s.plays++
	if s.failure == nil || s.live {
		return s.safely(c, by)
	}
	soon := c
	soon.Limit = max(s.failure.At+s.lateness-c.Heal, 1)
	if c.Limit > 0 {
		soon.Limit = min(soon.Limit, c.Limit)
	}
	if r := s.safely(soon, by); !invalid(r) {
		return r
	}
	return s.safely(c, by) // a part of the scenario lasts longer than the limit
}

// safely runs a scenario. It reports one that makes the simulator panic as invalid.
func (s *shrinker) safely(c sim.Scenario, by sim.Invariant) (r *sim.Result) {
	defer func() {
		if p := recover(); p != nil {
			r = &sim.Result{Failure: &sim.Failure{Oracle: noScenario, What: fmt.Sprint(p)}}
		}
	}()
	return s.o.Play(c, append(slices.Clip(s.o.With), sim.WithInvariant(by))...)
}

func invalid(r *sim.Result) bool { return r.Failure != nil && r.Failure.Oracle == noScenario }

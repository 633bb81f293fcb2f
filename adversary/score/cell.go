package score

import (
	"fmt"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/bug"
)

// Budget limits a search. Zero values mean no limit.
type Budget struct {
	Worlds uint64
	CPU    time.Duration // processor time
	Shrink time.Duration // processor time for shrinking a failing scenario; 0 = do not shrink
}

// Clean stands in for a bug ID and selects the engine without seeded bugs.
const Clean = "none"

// Cell is the result of one strategy for one bug.
type Cell struct {
	Bug      string        `json:"bug"` // or Clean
	Strategy string        `json:"strategy"`
	Killed   bool          `json:"killed"` // a run failed, so the bug was found
	Worlds   uint64        `json:"worlds"` // number of runs, including the failing one
	CPU      time.Duration `json:"cpu_ns"`
	Ended    bool          `json:"ended,omitempty"`     // the strategy has no more scenarios
	Oracle   string        `json:"oracle,omitempty"`    // the invariant that broke
	What     string        `json:"what,omitempty"`      // its message
	Scenario string        `json:"scenario,omitempty"`  // the failing scenario as TOML, or its steps; shrunk if Shrink is set
	Events   int           `json:"events,omitempty"`    // events of the shrunk scenario, as package shrink counts them; may be 0 for liveness
	Shrink   time.Duration `json:"shrink_ns,omitempty"` // processor time for shrinking; 0 = the scenario was not shrunk
	// Only 'twothirds score' sets the remaining fields.
	Seed    uint64 `json:"seed,omitempty"`    // of the last run, if the strategy has seeds
	Reached uint64 `json:"reached,omitempty"` // runs that reached the bug's code
	Changed uint64 `json:"changed,omitempty"` // runs whose trace or verdict the bug changed
}

// Play measures one cell in this process.
func Play(name string, s Strategy, b Budget) Cell {
	if name != Clean {
		bug.Set(name)
		defer bug.Set()
	}
	c := Cell{Bug: name, Strategy: s.Name}
	start, search := cpuTime(), s.Start()
	for !c.Killed && (b.Worlds == 0 || c.Worlds < b.Worlds) && (b.CPU == 0 || c.CPU < b.CPU) {
		r := guarded(search, c.Worlds)
		if c.Ended = r == nil; c.Ended {
			break
		}
		c.Worlds++
		c.CPU = cpuTime() - start
		if f := r.Failure; f != nil {
			c.Killed, c.Oracle, c.What, c.Scenario = true, f.Oracle, firstLine(f.What), string(r.Scenario.TOML())
			c.shrink(s, r, b.Shrink)
		}
	}
	return c
}

// eventsGoal is the largest number of events in a scenario that is still easy to read.
const eventsGoal = 25

// done reports whether a cell killed its bug and, if it was to be shrunk, has a small scenario.
func (c *Cell) done(b Budget) bool {
	return c.Killed && (b.Shrink == 0 || c.Shrink > 0 && c.Events <= eventsGoal)
}

// shrink reduces the failing scenario. If the scenario alone does not reproduce the failure, it uses the strategy's
// Player.
func (c *Cell) shrink(s Strategy, r *sim.Result, limit time.Duration) {
	if limit == 0 {
		return
	}
	o := shrink.Options{Time: limit, Clock: cpuTime}
	small := shrink.Run(r.Scenario, o)
	if small.Failure == nil || small.Failure.Oracle != c.Oracle {
		if s.Player == nil {
			return
		}
		o.Play = c.blamed(s.Player(r))
		if small = shrink.Run(r.Scenario, o); small.Failure == nil {
			return
		}
	}
	c.Events, c.Shrink, c.Scenario = small.Events, small.Elapsed, string(small.Scenario.TOML())
}

// blamed returns a player that ignores failures that also occur without the bug. Otherwise removing the attack from an
// attack scenario would reproduce its failure.
func (c *Cell) blamed(play Player) Player {
	if !bug.Built {
		return play
	}
	return func(sc sim.Scenario, opts ...sim.Option) *sim.Result {
		r := play(sc, opts...)
		if r.Failure == nil || r.Failure.Oracle != c.Oracle {
			return r
		}
		bug.Set()
		defer bug.Set(c.Bug)
		if clean := play(sc); clean.Failure != nil {
			r.Failure = nil
		}
		return r
	}
}

// firstLine returns the first line of a text.
func firstLine(s string) string {
	s, _, _ = strings.Cut(s, "\n")
	return s
}

// guarded performs one run and reports a panic as its failure (I18).
func guarded(s Search, i uint64) (r *sim.Result) {
	defer func() {
		if p := recover(); p != nil {
			r = &sim.Result{Failure: &sim.Failure{Oracle: "panic", What: fmt.Sprint(p)}}
		}
	}()
	return s(i)
}

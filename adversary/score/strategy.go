package score

import (
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/adversary/twins"
)

// Strategy is a way of generating scenarios.
type Strategy struct {
	Name  string
	About string
	Start func() Search
	// Player, if not nil, returns a function that reruns a failing scenario with the strategy's additional checks.
	Player func(*sim.Result) Player
	// Seeded means that run i depends only on the seed i+1, so that a search may begin at any seed.
	Seeded bool
}

// Player runs a scenario.
type Player func(sim.Scenario, ...sim.Option) *sim.Result

// Search performs run i of a strategy. One goroutine calls it with 0, 1, 2 and so on, and it may use earlier results.
// It returns nil when there are no more runs.
type Search func(i uint64) *sim.Result

// Strategies returns all strategies. The first is the default search, and the second has the regression tests. The others
// are not part of the published score.
func Strategies() []Strategy {
	return []Strategy{
		generated("swarm", "the default search: the scenarios of 'twothirds simulate'", sim.Options{}),
		{Name: "attacks", About: "regression tests: the catalogue of known attacks", Start: attacks, Player: withWant},
		with("random", "links", "processes", "clocks"),
		with("logs", "real-log"),
		with("medley", "liar"),
		generated("mutate", "swarm, with Byzantine replicas that mutate and re-sign their messages", sim.Options{Behaviours: []string{"mutate", "mutate-deep"}}),
		generated("floods", "swarm, with Byzantine replicas that flood the others", sim.Options{Behaviours: []string{"bad-signatures", "future", "amplify", "overflow", "unasked", "storm"}}),
		with("edges", "slow-disk", "slow-app", "slow-links", "mute"),
		with("states", "states"),
		with("programs", "programs"),
		with("reads", "reads"),
		with("features", "members", "prefer"),
		with("levels", "rise"),
		with("clients", "leader", "delay"),
		with("homes", "home", "prefer"),
		with("watches", "watch"),
		with("plans", "leak-plan"),
		with("dispersal", "dispersal", "liar"),
		with("budgets", "budget"),
		with("goals", "keep-seat", "censor-one", "hold-level", "lock-out", "starve-latecomer", "forge-past", "mislead-voter", "overstay", "stretch-term", "cut-terms"),
		with("sweep", "effect", "power"),
		generated("novelty", "the same as swarm", sim.Options{}),
		{Name: "twins", About: "a sample of the partitions of four replicas and one twin over 8 phases (Bano et al., OPODIS 2021)", Start: twinned(twins.Shape{})},
		{Name: "twins-shared", About: "twins over 5 phases, with crashes, where both processes of a twin may reach the same replicas", Start: twinned(twins.Shape{Phases: 5, Shared: true, Crashes: true})},
		{Name: "exhaustive", About: "every reachable state of small models with one or two blocks and two or three views", Start: exhaustive},
	}
}

// with returns the default search with some kinds of faults in every run.
func with(name string, faults ...string) Strategy {
	return generated(name, "simulate --with "+strings.Join(faults, ","), sim.Options{With: faults})
}

// Find returns the strategy with this name.
func Find(name string) (Strategy, error) {
	var names []string
	for _, s := range Strategies() {
		if s.Name == name {
			return s, nil
		}
		names = append(names, s.Name)
	}
	return Strategy{}, fmt.Errorf("score: unknown strategy %q; choose one of %s", name, strings.Join(names, ", "))
}

func twinned(shape twins.Shape) func() Search {
	return func() Search {
		space, err := twins.New(shape)
		must(err)
		return func(i uint64) *sim.Result {
			if i >= space.Size() {
				return nil
			}
			return sim.Play(space.Pick(1, i))
		}
	}
}
